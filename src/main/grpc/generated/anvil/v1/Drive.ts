// Original file: proto/anvil/v1/cluster.proto

import type { Drain as _anvil_v1_Drain, Drain__Output as _anvil_v1_Drain__Output } from '../../anvil/v1/Drain.ts';

export interface Drive {
  'id'?: (string);
  /**
   * online, full, drained (it is read, and takes no new shards), offline (registered and not announced by its node), lost (an operator said that it is gone).
   */
  'state'?: (string);
  'path'?: (string);
  'totalBytes'?: (number | string);
  /**
   * -1: not known, since its node does not announce it.
   */
  'freeBytes'?: (number | string);
  /**
   * Set while an operator takes the drive out of use, and afterwards.
   */
  'drain'?: (_anvil_v1_Drain | null);
  /**
   * Drives of one node with the same value share a file system: their space counts once. '': not known.
   */
  'fileSystem'?: (string);
  /**
   * ssd or hdd. '': not known.
   */
  'kind'?: (string);
}

export interface Drive__Output {
  'id': (string);
  /**
   * online, full, drained (it is read, and takes no new shards), offline (registered and not announced by its node), lost (an operator said that it is gone).
   */
  'state': (string);
  'path': (string);
  'totalBytes': (number);
  /**
   * -1: not known, since its node does not announce it.
   */
  'freeBytes': (number);
  /**
   * Set while an operator takes the drive out of use, and afterwards.
   */
  'drain': (_anvil_v1_Drain__Output | null);
  /**
   * Drives of one node with the same value share a file system: their space counts once. '': not known.
   */
  'fileSystem': (string);
  /**
   * ssd or hdd. '': not known.
   */
  'kind': (string);
}
