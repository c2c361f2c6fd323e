// Original file: proto/anvil/v1/object.proto

import type { Checksum as _anvil_v1_Checksum, Checksum__Output as _anvil_v1_Checksum__Output } from '../../anvil/v1/Checksum.ts';
import type { Long } from '@grpc/proto-loader';

export interface UploadPartStart {
  'bucket'?: (string);
  'key'?: (string);
  'size'?: (number | string | Long);
  'uploadId'?: (string);
  /**
   * From 1 to 10000.
   */
  'partNumber'?: (number);
  'checksum'?: (_anvil_v1_Checksum | null);
  'headers'?: ({[key: string]: string});
  '_size'?: "size";
}

export interface UploadPartStart__Output {
  'bucket': (string);
  'key': (string);
  'size'?: (number);
  'uploadId': (string);
  /**
   * From 1 to 10000.
   */
  'partNumber': (number);
  'checksum': (_anvil_v1_Checksum__Output | null);
  'headers': ({[key: string]: string});
  '_size'?: "size";
}
