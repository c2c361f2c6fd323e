// Original file: proto/anvil/v1/object.proto

import type { ObjectInfo as _anvil_v1_ObjectInfo, ObjectInfo__Output as _anvil_v1_ObjectInfo__Output } from '../../anvil/v1/ObjectInfo.ts';

export interface HeadObjectResponse {
  'info'?: (_anvil_v1_ObjectInfo | null);
}

export interface HeadObjectResponse__Output {
  'info': (_anvil_v1_ObjectInfo__Output | null);
}
