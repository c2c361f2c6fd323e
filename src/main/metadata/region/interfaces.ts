/** The part of ../contract.ts for nodes, drives, leases, the journal, and the database itself. */
import type { DeploymentId, DriveId, NodeId, PgId } from '../../../shared/ids.ts'
import type { DriveKind } from '../../../shared/s3/storage-classes.ts'
import type { Names } from '../../../shared/text/names.ts'
import type {
  DatabaseIdentity,
  DriveRecord,
  DriveRegistration,
  NodeRecord,
  NodeRegistration,
  NodeReport,
  PgState,
} from '../model.ts'
import type { JournalEntry, NewJournalEntry } from './journal-model.ts'

export type InvitationState = 'valid' | 'unknown' | 'expired' | 'used' | 'removed' | 'revoked'

export interface ListedInvitation {
  /** The beginning of its digest, in hex. */
  id: string
  state: 'open' | 'used' | 'expired' | 'revoked'
  expiresMs: number
  uses: number
  used: number
}

export interface InvitationTable {
  /** Resolves with the time at which the invitation expires, by the clock of the database. */
  add(digest: Buffer, validMs: number, uses: number, secretMark: string): Promise<number>
  /** Sorted by their expiry. */
  list(): Promise<ListedInvitation[]>
  /** Ends the invitation with this id, or with null, all. Resolves with how many had not expired. */
  revoke(id: string | null): Promise<number>
  /** Ends the invitations that were made under other secrets. Those of earlier versions get this mark. */
  bindTo(secretMark: string): Promise<void>
  /** A node that has used an invitation may use it again until it is removed: its first attempt may have been cut off. */
  check(digest: Buffer, nodeId: NodeId, secretMark: string): Promise<InvitationState>
  /** Like `check`, and counts the node as one of the invitation's uses. */
  use(digest: Buffer, nodeId: NodeId, secretMark: string): Promise<InvitationState>
}

/** The nodes of the region. Each node holds a lease while it runs. */
export interface NodeTable {
  /** The node that runs this database for a cluster, or null if none does. */
  databaseHost(): Promise<NodeId | null>
  /** Registers a node. Returns false if the node was removed from the region. */
  register(node: NodeRegistration, leaseMs: number): Promise<boolean>
  /**
   * Renews the node's lease. Returns false if another process of this node holds it.
   * @param oldestReadMs when the oldest running read began, by this host's clock
   */
  renewLease(
    nodeId: NodeId,
    processId: string,
    leaseMs: number,
    oldestReadMs: number | null,
    report?: NodeReport,
  ): Promise<boolean>
  /**
   * For each running node, returns the placement groups that it wants to write to, and when it reported them. Each
   * group is given as a hash of its erasure code and drives (`groupDigest` in placement/groups.ts).
   */
  wantedGroups(): Promise<{ reportedMs: number; wanted: ReadonlySet<number> }[]>
  /** Returns the node's lease, or null if it was released, or if its holder has missed its chance to renew it. */
  leaseOf(nodeId: NodeId): Promise<{ processId: string; untilMs: number; addrs: string[] } | null>
  /**
   * Returns the processes that have taken a lease and have not released it. One whose lease has expired may only be cut
   * off from the database. So it counts as running for as long as garbage collection waits for it.
   */
  leaseHolders(): Promise<{ processId: string; nodeId: NodeId; addrs: string[]; isRunning: boolean }[]>
  /** Passes the node's lease from a dead process to `processId`. Does nothing if none of `deadProcessIds` holds it. */
  takeOverLease(nodeId: NodeId, deadProcessIds: string[], processId: string): Promise<void>
  /** Releases the lease of this process, in a clean shutdown. */
  releaseLease(nodeId: NodeId, processId: string): Promise<void>
  /** Returns all nodes that were not removed. */
  list(): Promise<NodeRecord[]>
  /** Returns the names of all nodes, also of removed ones, and of all drives. */
  names(): Promise<Names>
  /** Puts a node into maintenance for this time from now. With 0, it ends the maintenance. */
  setMaintenance(nodeId: NodeId, forMs: number): Promise<void>
  /** Returns the running nodes whose version knows neither the verdict on the database nor the holds of exports. */
  ofEarlierVersions(): Promise<NodeId[]>
  /** Returns those of `nodeIds` that are registered, and all nodes that were removed in the last `removedWithinMs`. */
  registrations(
    nodeIds: readonly NodeId[],
    removedWithinMs: number,
  ): Promise<{ registered: NodeId[]; removed: NodeId[] }>
  /**
   * Lets the data of all nodes that are down be rebuilt at once, without waiting for ANVIL_REPAIR_DELAY_SECS. For each
   * node, this lasts until it comes back. Nodes in maintenance are left out. Returns the nodes.
   */
  repairWithoutDelay(): Promise<NodeId[]>
  /**
   * Removes a node and marks its drives as lost. Returns false if there is no such node.
   * @param evenRunning removes the node even if it has a lease, and ends the lease
   * @throws AnvilError InvalidRequest if the node has a lease and `evenRunning` is not set
   */
  remove(nodeId: NodeId, evenRunning?: boolean): Promise<boolean>
  /** Undoes `remove`. Returns false if no such node was removed. */
  readmit(nodeId: NodeId): Promise<boolean>
}

/** Drives of all nodes. */
export interface DriveTable {
  /**
   * Returns the kind that an operator has set for the drive, or null. A new drive inherits it from the drive that had
   * its path before.
   */
  register(drive: DriveRegistration): Promise<DriveKind | null>
  /** @param kind null lets the kernel's flag decide again */
  setKind(driveIds: readonly DriveId[], kind: DriveKind | null): Promise<void>
  /**
   * Records that the node can use exactly the drives in `usable`. Returns the node's other drives, except those that
   * were declared lost.
   */
  noteUsable(nodeId: NodeId, usable: readonly DriveId[]): Promise<DriveId[]>
  /**
   * Lets the data of unusable drives be rebuilt at once, without waiting for ANVIL_REPAIR_DELAY_SECS. For each drive,
   * this lasts until it comes back. Returns these drives.
   * @param only the drives to consider. @default all
   */
  repairWithoutDelay(only?: readonly DriveId[]): Promise<DriveId[]>
  setState(driveId: DriveId, state: DriveRecord['state']): Promise<void>
  list(): Promise<DriveRecord[]>
  /**
   * Begins to move all data off a drive (a drain). For a node, this applies to all its drives, also those that are
   * added later. A drain that is already running continues.
   * @param weaker whether the operator accepts that the data may have less protection afterwards
   */
  drain(what: DriveId | { nodeId: NodeId }, weaker: boolean): Promise<void>
  cancelDrain(what: DriveId | { nodeId: NodeId }): Promise<void>
  /**
   * Drives of a node that operators have taken out of use. Drained drives get no new shards. Lost drives do not come
   * back. `kinds` has the kinds of all its drives.
   */
  outOfUse(nodeId: NodeId): Promise<{ drained: DriveId[]; lost: DriveId[]; kinds: Map<DriveId, DriveKind> }>
  /**
   * Returns the placement groups that still need the drive. These are its groups that hold blobs or may still get some,
   * and the groups that are moving a shard to it.
   */
  groupsOn(driveId: DriveId): Promise<{ id: PgId; state: PgState; shardBytes: number }[]>
  noteDrain(driveId: DriveId, leftBytes: number, waitsFor: string): Promise<void>
  /**
   * Ends a drain if no group needs the drive. After that, no group gets the drive as a member. Returns false if a group
   * still needs the drive, or if it is not being drained.
   */
  finishDrain(driveId: DriveId): Promise<boolean>
}

/**
 * Each node checks only its own share (partition) of the placement groups. It saves its findings in this table, so that
 * every node can report on the whole region.
 */
export interface PartitionReportTable {
  /** Saves this node's report, and returns the reports of all `nodes`. `own` is null if there is nothing to report. */
  exchange<Report>(
    topic: 'risk' | 'repair',
    cluster: { self: NodeId; nodes(): readonly NodeId[] },
    own: Report | null,
  ): Promise<Report[]>
}

/** The log of the region's events, for operators. It keeps at most 100,000 entries, for 30 days. */
export interface JournalTable {
  /** Adds entries, and skips those whose key already exists. `nodeId` is '' if a command adds them. */
  add(nodeId: NodeId | '', entries: readonly NewJournalEntry[]): Promise<void>
  /**
   * Returns up to `limit` entries whose id is above `after` and whose age is below `youngerMs`, in the order of
   * writing.
   */
  list(youngerMs: number, after: number, limit: number): Promise<JournalEntry[]>
  /** The newest entries that are older than entry `before`, in the order in which they were written. */
  last(before: number, limit: number): Promise<JournalEntry[]>
}

/** Named leases, for work that only one node at a time should do. The safety of data never depends on them. */
export interface LeaseTable {
  /** Takes or renews a named lease. Returns true if `holder` now has it for `leaseMs`. */
  take(name: string, holder: string, leaseMs: number): Promise<boolean>
  /** Releases all leases of a holder that stops, so that others need not wait until the leases expire. */
  release(holder: string): Promise<void>
}

/**
 * Checks the identity of the database, and whether it is safe to delete data based on its rows
 * (rule `lesser-database`).
 */
export interface DatabaseGuard {
  /**
   * Marks the database as belonging to this deployment and region.
   * @param number the number of the database within the region. @default 0
   * @throws AnvilError InvalidRequest if the database belongs to another deployment or region
   */
  claim(deploymentId: DeploymentId, region: string, number?: number): Promise<void>
  /** Returns the size of the database on the server. */
  bytes(): Promise<number>
  identity(): Promise<DatabaseIdentity>
  /**
   * Whether it is safe to remove data that background work found unused. The database must still have the identity
   * `under` from the start of that work, and accept writes. Its standbys must have all earlier commits.
   */
  mayRemove(under: DatabaseIdentity): Promise<boolean>
}

/** A summary of the region that nodes poll, to find out cheaply whether there is background work. */
export interface RegionState {
  /** Whether there is work: shards to repair, groups to close or to move, drains, a rebalancing, or a check. */
  waits: boolean
  /** The number of registered drives that are not lost. */
  drives: number
  /** A hash that changes whenever a placement group, a drain, or the set of removed nodes changes. */
  mark: string
}

export interface WorkStateTable {
  look(): Promise<RegionState>
}
