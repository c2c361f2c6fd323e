// Original file: proto/anvil/v1/object.proto

import type { Part as _anvil_v1_Part, Part__Output as _anvil_v1_Part__Output } from '../../anvil/v1/Part.ts';
import type { WriteConditions as _anvil_v1_WriteConditions, WriteConditions__Output as _anvil_v1_WriteConditions__Output } from '../../anvil/v1/WriteConditions.ts';
import type { Checksum as _anvil_v1_Checksum, Checksum__Output as _anvil_v1_Checksum__Output } from '../../anvil/v1/Checksum.ts';

export interface CompleteMultipartUploadRequest {
  'bucket'?: (string);
  'key'?: (string);
  'uploadId'?: (string);
  /**
   * As UploadPart returned them, in the order of their numbers.
   */
  'parts'?: (_anvil_v1_Part)[];
  'conditions'?: (_anvil_v1_WriteConditions | null);
  /**
   * The checksum that the whole object must have.
   */
  'checksum'?: (_anvil_v1_Checksum | null);
  'headers'?: ({[key: string]: string});
}

export interface CompleteMultipartUploadRequest__Output {
  'bucket': (string);
  'key': (string);
  'uploadId': (string);
  /**
   * As UploadPart returned them, in the order of their numbers.
   */
  'parts': (_anvil_v1_Part__Output)[];
  'conditions': (_anvil_v1_WriteConditions__Output | null);
  /**
   * The checksum that the whole object must have.
   */
  'checksum': (_anvil_v1_Checksum__Output | null);
  'headers': ({[key: string]: string});
}
