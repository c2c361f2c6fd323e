// Original file: proto/anvil/v1/cluster.proto

import type { ClassSpace as _anvil_v1_ClassSpace, ClassSpace__Output as _anvil_v1_ClassSpace__Output } from '../../anvil/v1/ClassSpace.ts';

/**
 * The first eight figures add up to the size of the drives' folders. With other_bytes, that is what their file systems use.
 */
export interface Space {
  /**
   * Objects, their older versions and the parts of running uploads, each byte once.
   */
  'objectBytes'?: (number | string);
  'parityBytes'?: (number | string);
  /**
   * The further copies of small objects.
   */
  'fullCopyBytes'?: (number | string);
  /**
   * All shards of deleted data that garbage collection has not removed yet. An estimate above some thousand blobs.
   */
  'deletedBytes'?: (number | string);
  /**
   * Removed shards and padding in segment files, which compaction gives back.
   */
  'compactionBytes'?: (number | string);
  /**
   * The log and the backups of Postgres.
   */
  'mirrorBytes'?: (number | string);
  /**
   * Segment files, or parts of them, that hold nothing yet.
   */
  'aheadBytes'?: (number | string);
  /**
   * Indexes, headers of records, and shards that no row names, such as those that re-encoding has left behind.
   */
  'overheadBytes'?: (number | string);
  /**
   * What else the file systems of the drives use or reserve.
   */
  'otherBytes'?: (number | string);
  /**
   * The size of these file systems. One that several drives of a node share counts once.
   */
  'totalBytes'?: (number | string);
  /**
   * Until when the last of the deleted data is kept for restores and exports, in milliseconds since 1970. 0: it may go now.
   */
  'deletedUntilMs'?: (number | string);
  /**
   * The names of the nodes whose drives are left out: they are away, do not answer, or run an earlier version.
   */
  'missingNodes'?: (string)[];
  /**
   * Empty unless an operator has defined a storage class.
   */
  'classes'?: (_anvil_v1_ClassSpace)[];
}

/**
 * The first eight figures add up to the size of the drives' folders. With other_bytes, that is what their file systems use.
 */
export interface Space__Output {
  /**
   * Objects, their older versions and the parts of running uploads, each byte once.
   */
  'objectBytes': (number);
  'parityBytes': (number);
  /**
   * The further copies of small objects.
   */
  'fullCopyBytes': (number);
  /**
   * All shards of deleted data that garbage collection has not removed yet. An estimate above some thousand blobs.
   */
  'deletedBytes': (number);
  /**
   * Removed shards and padding in segment files, which compaction gives back.
   */
  'compactionBytes': (number);
  /**
   * The log and the backups of Postgres.
   */
  'mirrorBytes': (number);
  /**
   * Segment files, or parts of them, that hold nothing yet.
   */
  'aheadBytes': (number);
  /**
   * Indexes, headers of records, and shards that no row names, such as those that re-encoding has left behind.
   */
  'overheadBytes': (number);
  /**
   * What else the file systems of the drives use or reserve.
   */
  'otherBytes': (number);
  /**
   * The size of these file systems. One that several drives of a node share counts once.
   */
  'totalBytes': (number);
  /**
   * Until when the last of the deleted data is kept for restores and exports, in milliseconds since 1970. 0: it may go now.
   */
  'deletedUntilMs': (number);
  /**
   * The names of the nodes whose drives are left out: they are away, do not answer, or run an earlier version.
   */
  'missingNodes': (string)[];
  /**
   * Empty unless an operator has defined a storage class.
   */
  'classes': (_anvil_v1_ClassSpace__Output)[];
}
