// Original file: proto/anvil/v1/object.proto

import type { Checksum as _anvil_v1_Checksum, Checksum__Output as _anvil_v1_Checksum__Output } from '../../anvil/v1/Checksum.ts';

export interface WriteResult {
  'etag'?: (string);
  /**
   * Empty if the bucket keeps no versions.
   */
  'versionId'?: (string);
  'checksum'?: (_anvil_v1_Checksum | null);
  'headers'?: ({[key: string]: string});
}

export interface WriteResult__Output {
  'etag': (string);
  /**
   * Empty if the bucket keeps no versions.
   */
  'versionId': (string);
  'checksum': (_anvil_v1_Checksum__Output | null);
  'headers': ({[key: string]: string});
}
