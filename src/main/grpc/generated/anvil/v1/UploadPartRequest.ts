// Original file: proto/anvil/v1/object.proto

import type { UploadPartStart as _anvil_v1_UploadPartStart, UploadPartStart__Output as _anvil_v1_UploadPartStart__Output } from '../../anvil/v1/UploadPartStart.ts';

/**
 * The fields work as in PutObjectRequest.
 */
export interface UploadPartRequest {
  'start'?: (_anvil_v1_UploadPartStart | null);
  'data'?: (Buffer | Uint8Array | string);
  'last'?: (boolean);
}

/**
 * The fields work as in PutObjectRequest.
 */
export interface UploadPartRequest__Output {
  'start': (_anvil_v1_UploadPartStart__Output | null);
  'data': (Buffer);
  'last': (boolean);
}
