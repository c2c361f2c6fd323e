// Original file: proto/anvil/v1/cluster.proto


export interface Redundancy {
  /**
   * Code of new objects, as K+M; '' when none can be written.
   */
  'code'?: (string);
  /**
   * Blobs (objects, or parts of them) in groups_below_full, or with a shard that waits for its repair. Above 10,000 it is an estimate.
   */
  'objectsBelowFull'?: (number | string);
  /**
   * Single shards that wait for their repair.
   */
  'shardsToRepair'?: (number | string);
  /**
   * Whether the loss of a single drive, or of a single node, could lose data now.
   */
  'singleDriveAtRisk'?: (boolean);
  'singleNodeAtRisk'?: (boolean);
  /**
   * Placement groups with a member that is not there now, or of a narrower code than new ones, and the bytes of objects in
   * them (approximate).
   */
  'groupsBelowFull'?: (number | string);
  'bytesBelowFull'?: (number | string);
  /**
   * The same of a single zone; a node without ANVIL_ZONE is a zone of its own.
   */
  'singleZoneAtRisk'?: (boolean);
  /**
   * Placement groups with objects that cannot be read now.
   */
  'groupsUnreadable'?: (number | string);
  /**
   * What the repair waits for; '' while it goes on, or has nothing to do.
   */
  'repairWaitsFor'?: (string);
  /**
   * The bytes of small objects that are stored as full copies, and what all their copies take on the drives (approximate).
   */
  'fullCopyBytes'?: (number | string);
  'fullCopyStoredBytes'?: (number | string);
  /**
   * A code that would store more or survive more, as K+M; '' if there is none.
   */
  'betterCode'?: (string);
}

export interface Redundancy__Output {
  /**
   * Code of new objects, as K+M; '' when none can be written.
   */
  'code': (string);
  /**
   * Blobs (objects, or parts of them) in groups_below_full, or with a shard that waits for its repair. Above 10,000 it is an estimate.
   */
  'objectsBelowFull': (number);
  /**
   * Single shards that wait for their repair.
   */
  'shardsToRepair': (number);
  /**
   * Whether the loss of a single drive, or of a single node, could lose data now.
   */
  'singleDriveAtRisk': (boolean);
  'singleNodeAtRisk': (boolean);
  /**
   * Placement groups with a member that is not there now, or of a narrower code than new ones, and the bytes of objects in
   * them (approximate).
   */
  'groupsBelowFull': (number);
  'bytesBelowFull': (number);
  /**
   * The same of a single zone; a node without ANVIL_ZONE is a zone of its own.
   */
  'singleZoneAtRisk': (boolean);
  /**
   * Placement groups with objects that cannot be read now.
   */
  'groupsUnreadable': (number);
  /**
   * What the repair waits for; '' while it goes on, or has nothing to do.
   */
  'repairWaitsFor': (string);
  /**
   * The bytes of small objects that are stored as full copies, and what all their copies take on the drives (approximate).
   */
  'fullCopyBytes': (number);
  'fullCopyStoredBytes': (number);
  /**
   * A code that would store more or survive more, as K+M; '' if there is none.
   */
  'betterCode': (string);
}
