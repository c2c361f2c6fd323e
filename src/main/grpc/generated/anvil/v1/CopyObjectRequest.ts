// Original file: proto/anvil/v1/object.proto

import type { ReadConditions as _anvil_v1_ReadConditions, ReadConditions__Output as _anvil_v1_ReadConditions__Output } from '../../anvil/v1/ReadConditions.ts';
import type { WriteConditions as _anvil_v1_WriteConditions, WriteConditions__Output as _anvil_v1_WriteConditions__Output } from '../../anvil/v1/WriteConditions.ts';
import type { Attributes as _anvil_v1_Attributes, Attributes__Output as _anvil_v1_Attributes__Output } from '../../anvil/v1/Attributes.ts';

export interface CopyObjectRequest {
  'bucket'?: (string);
  'key'?: (string);
  'sourceBucket'?: (string);
  'sourceKey'?: (string);
  'sourceVersionId'?: (string);
  'sourceConditions'?: (_anvil_v1_ReadConditions | null);
  'conditions'?: (_anvil_v1_WriteConditions | null);
  /**
   * If set, the copy gets these attributes instead of those of its source.
   */
  'attributes'?: (_anvil_v1_Attributes | null);
  'headers'?: ({[key: string]: string});
}

export interface CopyObjectRequest__Output {
  'bucket': (string);
  'key': (string);
  'sourceBucket': (string);
  'sourceKey': (string);
  'sourceVersionId': (string);
  'sourceConditions': (_anvil_v1_ReadConditions__Output | null);
  'conditions': (_anvil_v1_WriteConditions__Output | null);
  /**
   * If set, the copy gets these attributes instead of those of its source.
   */
  'attributes': (_anvil_v1_Attributes__Output | null);
  'headers': ({[key: string]: string});
}
