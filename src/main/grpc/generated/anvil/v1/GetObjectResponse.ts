// Original file: proto/anvil/v1/object.proto

import type { ObjectInfo as _anvil_v1_ObjectInfo, ObjectInfo__Output as _anvil_v1_ObjectInfo__Output } from '../../anvil/v1/ObjectInfo.ts';

export interface GetObjectResponse {
  /**
   * Set in the first message, and in no other.
   */
  'info'?: (_anvil_v1_ObjectInfo | null);
  /**
   * The next bytes. The first message may have some, too.
   */
  'data'?: (Buffer | Uint8Array | string);
}

export interface GetObjectResponse__Output {
  /**
   * Set in the first message, and in no other.
   */
  'info': (_anvil_v1_ObjectInfo__Output | null);
  /**
   * The next bytes. The first message may have some, too.
   */
  'data': (Buffer);
}
