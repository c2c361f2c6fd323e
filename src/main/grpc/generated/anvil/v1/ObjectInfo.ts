// Original file: proto/anvil/v1/object.proto

import type { Attributes as _anvil_v1_Attributes, Attributes__Output as _anvil_v1_Attributes__Output } from '../../anvil/v1/Attributes.ts';
import type { Checksum as _anvil_v1_Checksum, Checksum__Output as _anvil_v1_Checksum__Output } from '../../anvil/v1/Checksum.ts';
import type { Long } from '@grpc/proto-loader';

export interface ObjectInfo {
  /**
   * The size of the whole object, also if a range is read.
   */
  'size'?: (number | string | Long);
  'etag'?: (string);
  /**
   * Empty if the bucket never had versions.
   */
  'versionId'?: (string);
  'modifiedMs'?: (number | string | Long);
  'attributes'?: (_anvil_v1_Attributes | null);
  /**
   * Not set if the object has none, or a range is read.
   */
  'checksum'?: (_anvil_v1_Checksum | null);
  'headers'?: ({[key: string]: string});
}

export interface ObjectInfo__Output {
  /**
   * The size of the whole object, also if a range is read.
   */
  'size': (number);
  'etag': (string);
  /**
   * Empty if the bucket never had versions.
   */
  'versionId': (string);
  'modifiedMs': (number);
  'attributes': (_anvil_v1_Attributes__Output | null);
  /**
   * Not set if the object has none, or a range is read.
   */
  'checksum': (_anvil_v1_Checksum__Output | null);
  'headers': ({[key: string]: string});
}
