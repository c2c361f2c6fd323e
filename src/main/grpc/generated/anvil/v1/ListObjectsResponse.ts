// Original file: proto/anvil/v1/object.proto

import type { ListedObject as _anvil_v1_ListedObject, ListedObject__Output as _anvil_v1_ListedObject__Output } from '../../anvil/v1/ListedObject.ts';

export interface ListObjectsResponse {
  'objects'?: (_anvil_v1_ListedObject)[];
  'prefixes'?: (string)[];
  /**
   * Empty on the last page.
   */
  'nextPageToken'?: (string);
}

export interface ListObjectsResponse__Output {
  'objects': (_anvil_v1_ListedObject__Output)[];
  'prefixes': (string)[];
  /**
   * Empty on the last page.
   */
  'nextPageToken': (string);
}
