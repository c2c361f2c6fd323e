/**
 * Who is in the cluster of this region, as this node sees it: gossip's knowledge, for the rest of the process. The
 * database is the truth about data; membership only says whom to ask and where new shards may go.
 */
import type { DriveId, NodeId, PgId } from '../../../shared/ids.ts'
import type { RefusalKind } from '../transport/contract.ts'

/** Alive and suspect members are asked for shards. Members that have left said goodbye (SIGTERM). */
export type MemberState = 'alive' | 'suspect' | 'dead' | 'left'

/** A drive, as announced by its node. */
export interface MemberDrive {
  driveId: DriveId
  /** Only `online` ones take new shards; the others are read. Absent drives are not announced. */
  state: 'online' | 'full' | 'drained'
  totalBytes: number
  freeBytes: number
}

/** A node's description of itself, signed with its identity key. A higher incarnation replaces a lower one. */
export interface MemberRecord {
  nodeId: NodeId
  /** Random for each process, so that a restarted node can be recognised. */
  processId: string
  incarnation: number
  region: string
  /** '' when ANVIL_ZONE is not set. */
  zone: string
  /** PUBLIC_ADDRS: multiaddrs without /p2p. */
  addrs: string[]
  grpcAddr: string
  version: string
  /** By the node's own clock. */
  startedMs: number
  drives: MemberDrive[]
}

export interface Member extends MemberRecord {
  state: MemberState
  /** When this node last saw the state change, by its own clock. */
  changedMs: number
  self: boolean
}

/**
 * A change that a node reports to all others at once. If an event is lost, caches are old for their lifetime at most.
 */
export type ClusterEvent =
  | { kind: 'app'; key: string }
  | { kind: 'bucket'; key: string }
  /** The group's row changed: sealed, closed, moved, deleted. */
  | { kind: 'group'; pgId: PgId }
  /** The state of the region's work, as a node has found it (cluster/region-watch.ts). */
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
  /** The state of another member has changed. `before` is null if it is new. */
  state: [member: Member, before: MemberState | null]
  /** From another node. */
  event: [ClusterEvent]
}

/** An EventEmitter, implemented by membership.ts. */
export interface Membership {
  readonly self: Member
  /** All known members, with this node, ordered by node id. */
  readonly members: readonly Member[]
  readonly problems: readonly PeerProblem[]
  /**
   * Lifeguard's local health, for metrics. 0 is well. The higher it is, the less this node trusts its own judgement of
   * others.
   */
  readonly health: number
  /** Announces the present state of this node's drives with the next messages. */
  announceDrives(drives: MemberDrive[]): void
  /** Sends an event to all members of the region. */
  broadcast(event: ClusterEvent): void
  on<E extends keyof MembershipEvents>(event: E, listener: (...args: MembershipEvents[E]) => void): this
  off<E extends keyof MembershipEvents>(event: E, listener: (...args: MembershipEvents[E]) => void): this
  /** Says goodbye and ends. */
  leave(): Promise<void>
}
