/** The part of ../contract.ts for nodes, drives, leases, the journal, and the database itself. */
import type { DeploymentId, DriveId, NodeId, PgId } from '../../../shared/ids.ts'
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

/** Nodes and the lease that each keeps while it runs. */
export interface NodeTable {
  /** false: the node was removed. */
  register(node: NodeRegistration, leaseMs: number): Promise<boolean>
  /** False when the lease is held by another process of this node. `oldestReadMs` is by this host's clock. */
  renewLease(
    nodeId: NodeId,
    processId: string,
    leaseMs: number,
    oldestReadMs: number | null,
    report?: NodeReport,
  ): Promise<boolean>
  /** What each node with a lease has said of the groups that its slots want, and when, by the database's clock. */
  wantedGroups(): Promise<{ reportedMs: number; wanted: ReadonlySet<number> }[]>
  /** Gives the lease of processes of this node that are known to be dead to this one; no error if they hold none. */
  takeOverLease(nodeId: NodeId, deadProcessIds: string[], processId: string): Promise<void>
  /** Ends this process's lease now: it stops in order. */
  releaseLease(nodeId: NodeId, processId: string): Promise<void>
  /** All but the removed ones. */
  list(): Promise<NodeRecord[]>
  /** Which of these nodes are registered, and all nodes that were removed in the last `removedWithinMs`. */
  registrations(
    nodeIds: readonly NodeId[],
    removedWithinMs: number,
  ): Promise<{ registered: NodeId[]; removed: NodeId[] }>
  /** Nodes without a lease count as gone for longer than any delay from now on, until they are back; answers them. */
  repairWithoutDelay(): Promise<NodeId[]>
  /**
   * Removes a node for good and declares its drives lost. false: there is no such node.
   * @param evenRunning removes it even while it has a lease, and ends the lease
   * @throws AnvilError InvalidRequest while it has a lease
   */
  remove(nodeId: NodeId, evenRunning?: boolean): Promise<boolean>
  /** Undoes `remove`. false: no such node was removed. */
  readmit(nodeId: NodeId): Promise<boolean>
}

/** Drives of all nodes. */
export interface DriveTable {
  register(drive: DriveRegistration): Promise<void>
  /** Notes that the node can use exactly these of its drives. Answers the others, unless they are lost. */
  noteUsable(nodeId: NodeId, usable: readonly DriveId[]): Promise<DriveId[]>
  /**
   * Drives that are away count as gone for longer than any delay, until they are back. Answers them.
   * @param only these drives. @default all
   */
  repairWithoutDelay(only?: readonly DriveId[]): Promise<DriveId[]>
  setState(driveId: DriveId, state: DriveRecord['state']): Promise<void>
  list(): Promise<DriveRecord[]>
  /**
   * Begins to drain a drive, or all drives of a node, also those that it gets later. A drain that has begun goes on.
   */
  drain(what: DriveId | { nodeId: NodeId }, weaker: boolean): Promise<void>
  cancelDrain(what: DriveId | { nodeId: NodeId }): Promise<void>
  /**
   * Drives of a node that operators have taken out of use. Drained drives get no new shards. Lost drives do not come
   * back.
   */
  outOfUse(nodeId: NodeId): Promise<{ drained: DriveId[]; lost: DriveId[] }>
  /** Groups that need the drive: they hold blobs, may still get some, or are about to get the drive as a member. */
  groupsOn(driveId: DriveId): Promise<{ id: PgId; state: PgState; shardBytes: number }[]>
  noteDrain(driveId: DriveId, leftBytes: number, waitsFor: string): Promise<void>
  /**
   * Ends a drain if no group needs the drive. From then on, none gets it as a member. false: one does, or the drive is
   * not drained.
   */
  finishDrain(driveId: DriveId): Promise<boolean>
}

/** What the nodes have found in their partitions of the placement groups. */
export interface PartitionReportTable {
  /** Saves this node's report, and returns those of all `nodes`. @param own null: there is nothing to report */
  exchange<Report>(
    topic: 'risk' | 'repair',
    cluster: { self: NodeId; nodes(): readonly NodeId[] },
    own: Report | null,
  ): Promise<Report[]>
}

/** What happened in the region, for operators. Kept for 30 days, and only the last 100,000 entries. */
export interface JournalTable {
  /** Entries whose key is there already are left out. @param nodeId '': a command adds them */
  add(nodeId: NodeId | '', entries: readonly NewJournalEntry[]): Promise<void>
  /** Entries younger than `youngerMs`, in the order in which they were written, after entry `after`. */
  list(youngerMs: number, after: number, limit: number): Promise<JournalEntry[]>
  /** The newest entries that are older than entry `before`, in the order in which they were written. */
  last(before: number, limit: number): Promise<JournalEntry[]>
}

/** Named leases, for work that one node at a time should do. Safety never rests on them. */
export interface LeaseTable {
  /** Takes or renews a named lease: true when `holder` has it for `leaseMs` from now. */
  take(name: string, holder: string, leaseMs: number): Promise<boolean>
  /** Ends all leases of a holder that stops: others need not wait until they run out. */
  release(holder: string): Promise<void>
}

/** Which database this is, and whether it may be trusted with removals (rule `lesser-database`). */
export interface DatabaseGuard {
  /**
   * Marks the database as this deployment's and region's. @throws AnvilError InvalidRequest when it is another's
   * @param number which of the region's databases it is. @default 0
   */
  claim(deploymentId: DeploymentId, region: string, number?: number): Promise<void>
  /** Its size on the server. */
  bytes(): Promise<number>
  identity(): Promise<DatabaseIdentity>
  /**
   * Whether the database is still that one, takes writes, and its standbys have all that was committed before the call.
   */
  mayRemove(under: DatabaseIdentity): Promise<boolean>
}

/** Tells a node whether the region has work for it. */
export interface RegionState {
  /** Whether there is work: shards to repair, groups to close or to move, drains, a rebalancing, or a check. */
  waits: boolean
  /** The number of registered drives that are not lost. */
  drives: number
  /** A digest. It changes with each change of a placement group, of a drain, or of the set of removed nodes. */
  mark: string
}

export interface WorkStateTable {
  look(): Promise<RegionState>
}
