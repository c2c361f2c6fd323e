// Original file: proto/anvil/v1/object.proto

import type { Attributes as _anvil_v1_Attributes, Attributes__Output as _anvil_v1_Attributes__Output } from '../../anvil/v1/Attributes.ts';
import type { Checksum as _anvil_v1_Checksum, Checksum__Output as _anvil_v1_Checksum__Output } from '../../anvil/v1/Checksum.ts';
import type { WriteConditions as _anvil_v1_WriteConditions, WriteConditions__Output as _anvil_v1_WriteConditions__Output } from '../../anvil/v1/WriteConditions.ts';
import type { Long } from '@grpc/proto-loader';

export interface PutObjectStart {
  'bucket'?: (string);
  'key'?: (string);
  'size'?: (number | string | Long);
  'attributes'?: (_anvil_v1_Attributes | null);
  'checksum'?: (_anvil_v1_Checksum | null);
  'conditions'?: (_anvil_v1_WriteConditions | null);
  'headers'?: ({[key: string]: string});
  '_size'?: "size";
}

export interface PutObjectStart__Output {
  'bucket': (string);
  'key': (string);
  'size'?: (number);
  'attributes': (_anvil_v1_Attributes__Output | null);
  'checksum': (_anvil_v1_Checksum__Output | null);
  'conditions': (_anvil_v1_WriteConditions__Output | null);
  'headers': ({[key: string]: string});
  '_size'?: "size";
}
