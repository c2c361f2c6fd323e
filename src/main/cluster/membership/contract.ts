/**
 * The types for the members of the cluster, as this node knows them from gossip. Membership only says which nodes to
 * ask for shards, and where new shards may go. The database decides which data exists.
 */
import type { DriveId, NodeId, PgId } from '../../../shared/ids.ts'
import type { DriveKind } from '../../../shared/s3/storage-classes.ts'
import type { RefusalKind } from '../transport/contract.ts'

/**
 * The state of a node in gossip. Nodes that are `alive` or `suspect` are asked for shards. `left` means that the node
 * shut down gracefully.
 */
export type MemberState = 'alive' | 'suspect' | 'dead' | 'left'

/** A drive, as announced by its node. */
export interface MemberDrive {
  driveId: DriveId
  /** Only `online` drives take new shards. The others can still be read. Missing drives are not announced. */
  state: 'online' | 'full' | 'drained'
  totalBytes: number
  freeBytes: number
  /** Nodes of earlier versions announce none. */
  kind?: DriveKind
}

/**
 * A node's description of itself, signed with its identity key. `incarnation` is the version of the record: a record
 * with a higher incarnation replaces one with a lower.
 */
export interface MemberRecord {
  nodeId: NodeId
  /** A random id for each process, so that a restarted node can be recognised. */
  processId: string
  incarnation: number
  region: string
  /** The node's ANVIL_ZONE, or '' if that is not set. */
  zone: string
  /** The node's addresses (PUBLIC_ADDRS), as multiaddrs without /p2p. */
  addrs: string[]
  grpcAddr: string
  version: string
  /** When the node's process started, by the clock of that node. */
  startedMs: number
  drives: MemberDrive[]
  /** How many drives of another node this one can see. Earlier versions do not say, and see DRIVES_SEEN_BY_ALL. */
  maxDrives?: number
}

export interface Member extends MemberRecord {
  state: MemberState
  /** When the member's state last changed, by the clock of the local node. */
  changedMs: number
  self: boolean
}

/**
 * A change that a node broadcasts, so that the other nodes update their caches. An event may be lost. A node then
 * finds the change in the database (rule `lost-events`).
 */
export type ClusterEvent =
  /** An access key or a bucket has changed. `number` is the number of that change in the table `changes`. */
  | { kind: 'app' | 'bucket'; key: string; number?: number }
  /** A placement group has changed its state or its drives, or was deleted. Nodes must read it again. */
  | { kind: 'group'; pgId: PgId }
  /** Says whether the region has background work. One node reads this from the database for all (region-watch.ts). */
  | { kind: 'region'; key: string }

/** Why a peer is unreachable or was rejected: a line for the log and for `anvil cluster status`. */
export interface PeerProblem {
  /** The peer's multiaddr or node id. */
  peer: string
  kind: RefusalKind
  text: string
  sinceMs: number
}

export interface MembershipEvents {
  /** A member has come or gone, or its state or record has changed. */
  change: []
  /** The state of another member has changed. `before` is null if the member is new. */
  state: [member: Member, before: MemberState | null]
  /** Another node has broadcast an event. */
  event: [ClusterEvent]
}

/** The members of the cluster, and events about them. membership.ts implements it as an EventEmitter. */
export interface Membership {
  readonly self: Member
  /** All known members, with this node, ordered by node id. */
  readonly members: readonly Member[]
  readonly problems: readonly PeerProblem[]
  /**
   * This node's own health score, for metrics. The score comes from Lifeguard, an extension of the SWIM gossip
   * protocol. 0 means healthy. With a higher score, this node waits longer before it suspects other nodes.
   */
  readonly health: number
  /** Sets the state of this node's drives. The next gossip messages carry it to the other nodes. */
  announceDrives(drives: MemberDrive[]): void
  /** Sets the addresses of this node, and tells the other nodes. */
  announceAddresses(addrs: string[], grpcAddr: string): void
  /** Sends an event to all members of the region. */
  broadcast(event: ClusterEvent): void
  on<E extends keyof MembershipEvents>(event: E, listener: (...args: MembershipEvents[E]) => void): this
  off<E extends keyof MembershipEvents>(event: E, listener: (...args: MembershipEvents[E]) => void): this
  /** Tells the other members that this node leaves, and stops gossip. */
  leave(): Promise<void>
}
