// Original file: proto/anvil/v1/object.proto

import type { Part as _anvil_v1_Part, Part__Output as _anvil_v1_Part__Output } from '../../anvil/v1/Part.ts';

export interface ListPartsResponse {
  'parts'?: (_anvil_v1_Part)[];
  /**
   * Empty on the last page.
   */
  'nextPageToken'?: (string);
}

export interface ListPartsResponse__Output {
  'parts': (_anvil_v1_Part__Output)[];
  /**
   * Empty on the last page.
   */
  'nextPageToken': (string);
}
