// Original file: proto/anvil/v1/object.proto

import type { WriteConditions as _anvil_v1_WriteConditions, WriteConditions__Output as _anvil_v1_WriteConditions__Output } from '../../anvil/v1/WriteConditions.ts';

export interface DeleteObjectRequest {
  'bucket'?: (string);
  'key'?: (string);
  /**
   * If set, this version is deleted for good.
   */
  'versionId'?: (string);
  'conditions'?: (_anvil_v1_WriteConditions | null);
  'headers'?: ({[key: string]: string});
}

export interface DeleteObjectRequest__Output {
  'bucket': (string);
  'key': (string);
  /**
   * If set, this version is deleted for good.
   */
  'versionId': (string);
  'conditions': (_anvil_v1_WriteConditions__Output | null);
  'headers': ({[key: string]: string});
}
