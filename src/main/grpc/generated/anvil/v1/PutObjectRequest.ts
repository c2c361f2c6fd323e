// Original file: proto/anvil/v1/object.proto

import type { PutObjectStart as _anvil_v1_PutObjectStart, PutObjectStart__Output as _anvil_v1_PutObjectStart__Output } from '../../anvil/v1/PutObjectStart.ts';

export interface PutObjectRequest {
  /**
   * Set in the first message, and in no other.
   */
  'start'?: (_anvil_v1_PutObjectStart | null);
  /**
   * The next bytes, at most 1 MiB. The first message may have some, too.
   */
  'data'?: (Buffer | Uint8Array | string);
  /**
   * Marks the last message. It is needed if `start` has no size.
   */
  'last'?: (boolean);
}

export interface PutObjectRequest__Output {
  /**
   * Set in the first message, and in no other.
   */
  'start': (_anvil_v1_PutObjectStart__Output | null);
  /**
   * The next bytes, at most 1 MiB. The first message may have some, too.
   */
  'data': (Buffer);
  /**
   * Marks the last message. It is needed if `start` has no size.
   */
  'last': (boolean);
}
