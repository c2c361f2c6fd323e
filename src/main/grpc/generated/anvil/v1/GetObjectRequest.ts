// Original file: proto/anvil/v1/object.proto

import type { ReadConditions as _anvil_v1_ReadConditions, ReadConditions__Output as _anvil_v1_ReadConditions__Output } from '../../anvil/v1/ReadConditions.ts';
import type { Long } from '@grpc/proto-loader';

export interface GetObjectRequest {
  'bucket'?: (string);
  'key'?: (string);
  /**
   * Empty for the current version.
   */
  'versionId'?: (string);
  'conditions'?: (_anvil_v1_ReadConditions | null);
  'headers'?: ({[key: string]: string});
  /**
   * The first byte to read. With -N and no length, the last N bytes are read.
   */
  'offset'?: (number | string | Long);
  /**
   * The most bytes to read. With 0, the read goes to the end.
   */
  'length'?: (number | string | Long);
}

export interface GetObjectRequest__Output {
  'bucket': (string);
  'key': (string);
  /**
   * Empty for the current version.
   */
  'versionId': (string);
  'conditions': (_anvil_v1_ReadConditions__Output | null);
  'headers': ({[key: string]: string});
  /**
   * The first byte to read. With -N and no length, the last N bytes are read.
   */
  'offset': (number);
  /**
   * The most bytes to read. With 0, the read goes to the end.
   */
  'length': (number);
}
