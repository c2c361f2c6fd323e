// Original file: proto/anvil/v1/object.proto

import type { WriteResult as _anvil_v1_WriteResult, WriteResult__Output as _anvil_v1_WriteResult__Output } from '../../anvil/v1/WriteResult.ts';

export interface CopyObjectResponse {
  'result'?: (_anvil_v1_WriteResult | null);
}

export interface CopyObjectResponse__Output {
  'result': (_anvil_v1_WriteResult__Output | null);
}
