// Original file: proto/anvil/v1/object.proto

import type { ReadConditions as _anvil_v1_ReadConditions, ReadConditions__Output as _anvil_v1_ReadConditions__Output } from '../../anvil/v1/ReadConditions.ts';

export interface HeadObjectRequest {
  'bucket'?: (string);
  'key'?: (string);
  /**
   * Empty for the current version.
   */
  'versionId'?: (string);
  'conditions'?: (_anvil_v1_ReadConditions | null);
  'headers'?: ({[key: string]: string});
}

export interface HeadObjectRequest__Output {
  'bucket': (string);
  'key': (string);
  /**
   * Empty for the current version.
   */
  'versionId': (string);
  'conditions': (_anvil_v1_ReadConditions__Output | null);
  'headers': ({[key: string]: string});
}
