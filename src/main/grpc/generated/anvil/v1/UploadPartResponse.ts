// Original file: proto/anvil/v1/object.proto

import type { Part as _anvil_v1_Part, Part__Output as _anvil_v1_Part__Output } from '../../anvil/v1/Part.ts';

export interface UploadPartResponse {
  'part'?: (_anvil_v1_Part | null);
}

export interface UploadPartResponse__Output {
  'part': (_anvil_v1_Part__Output | null);
}
