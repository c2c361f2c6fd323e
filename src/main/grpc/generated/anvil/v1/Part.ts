// Original file: proto/anvil/v1/object.proto

import type { Checksum as _anvil_v1_Checksum, Checksum__Output as _anvil_v1_Checksum__Output } from '../../anvil/v1/Checksum.ts';
import type { Long } from '@grpc/proto-loader';

export interface Part {
  'partNumber'?: (number);
  'etag'?: (string);
  'checksum'?: (_anvil_v1_Checksum | null);
  /**
   * CompleteMultipartUpload ignores it.
   */
  'size'?: (number | string | Long);
}

export interface Part__Output {
  'partNumber': (number);
  'etag': (string);
  'checksum': (_anvil_v1_Checksum__Output | null);
  /**
   * CompleteMultipartUpload ignores it.
   */
  'size': (number);
}
