// Original file: proto/anvil/v1/object.proto

import type { Attributes as _anvil_v1_Attributes, Attributes__Output as _anvil_v1_Attributes__Output } from '../../anvil/v1/Attributes.ts';

export interface CreateMultipartUploadRequest {
  'bucket'?: (string);
  'key'?: (string);
  'attributes'?: (_anvil_v1_Attributes | null);
  /**
   * The algorithm of the checksums of all parts.
   */
  'checksumAlgorithm'?: (string);
  'headers'?: ({[key: string]: string});
}

export interface CreateMultipartUploadRequest__Output {
  'bucket': (string);
  'key': (string);
  'attributes': (_anvil_v1_Attributes__Output | null);
  /**
   * The algorithm of the checksums of all parts.
   */
  'checksumAlgorithm': (string);
  'headers': ({[key: string]: string});
}
