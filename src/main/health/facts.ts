/** What the health checks know, and what they find. */
import type { NodeId } from '../../shared/ids.ts'
import type { DriveKind } from '../../shared/s3/storage-classes.ts'
import type { ReachableDrive } from '../cluster/cluster-drives.ts'
import type { Member, PeerProblem } from '../cluster/membership/contract.ts'
import type { SlowParts } from '../cluster/slowness.ts'
import type { DriveRecord, NodeRecord, RemovalHolds } from '../metadata/contract.ts'
import type { StandbyReport } from '../mirror/standby/standbys.ts'
import type { Verdicts } from '../mirror/verdicts.ts'
import type { PlacementDrive, PlacementPlan } from '../placement/erasure-code.ts'
import type { LossRisk } from '../placement/loss-risk.ts'
import type { CheckName } from './catalogue.ts'
import type { RedundancyFigure } from './redundancy-figure.ts'

/** One reason why a check fails. */
export interface Finding {
  check: CheckName
  /** A line for operators. It has ids, which are replaced with names where it is shown. */
  text: string
  /** The id of the node or drive that it is about. */
  subject?: string
  /** The folder of a drive of the reporting node, if `text` names one. */
  path?: string
  /** The node that has found it, if other nodes cannot see it themselves. */
  from?: NodeId
}

/** How well a node can serve requests. */
export interface Standing {
  canServe: boolean
  /** How many drives of the region it can read. */
  drives: number
  /** How many databases it cannot reach, besides the region's first one. */
  databasesAway: number
}

/** What a node tells the others through the database. Nodes of other versions read it, so fields are only added. */
export interface NodeReport extends Standing {
  findings: Finding[]
  /** The nodes that hold a lease, but do not answer this one. */
  unreached: NodeId[]
  /** The setting that fixes the addresses which it announces, or null if they follow its host's. */
  addressFixedBy: string | null
}

export interface UnmetClass {
  name: string
  kind: DriveKind | null
  obstacle: string
  isOnKind: boolean
  plan: PlacementPlan | null
}

/** What this node knows without a query. */
export interface LiveFacts {
  members: readonly Member[]
  problems: readonly PeerProblem[]
  /** Whether a node answers on the connection for shards. */
  answers(nodeId: NodeId): boolean
  reachable: readonly ReachableDrive[]
  placeable: readonly PlacementDrive[]
  /** The erasure code for the placeable drives. */
  code: PlacementPlan | null
  /** The storage classes whose new objects do not get their kind or their code now. @default none */
  unmetClasses?: readonly UnmetClass[]
  /** Whether the drives of each kind must have free space of their own. @default false */
  usesKinds?: boolean
  /** Whether writes without redundancy are refused. */
  refusesUnprotected: boolean
  /** Why this node can use no regional database, or ''. */
  databaseAway: string
  /** The host of the embedded Postgres, if its disk has no room for uploads. @default null */
  fullDatabaseHost?: NodeId | null
  /** What protects the databases. null while the node starts. */
  protection: Verdicts | null
  /** The standbys of the embedded Postgres. @default there are none */
  standbys?: Pick<StandbyReport, 'ready' | 'problems'> | null
  /** Whether the port for S3 is open. */
  isServing: boolean
  isStopping: boolean
  addressFixedBy: string | null
  slowDrives: SlowParts['drives']
  /** What only this node can see. */
  own: Finding[]
}

/** The last known rows of the database. */
export interface RegionFacts {
  nodes: readonly NodeRecord[]
  drives: readonly DriveRecord[]
  holds: RemovalHolds
}

export interface HealthFacts extends LiveFacts, RegionFacts {
  self: NodeId
  /** The nodes that have not answered for some seconds, or are known to be gone. */
  silent: ReadonlySet<NodeId>
  /** The reports of the other nodes. A node without a problem has none. */
  reports: ReadonlyMap<NodeId, NodeReport>
  /** For how long the database has not answered a query, once that is unusual. Otherwise 0. */
  stalledMs: number
  figure: RedundancyFigure
  /** The risks of whole placement groups. Those of single blobs are in `figure.damage`. */
  risk: LossRisk
  /** Whether `figure`, and the nodes and zones in `risk`, were computed for the drives that can be read now. */
  isCurrent: { figure: boolean; risk: boolean }
}

export const isInMaintenance = ({ maintenanceLeftMs }: NodeRecord): boolean => maintenanceLeftMs > 0

/** Whether a drive may hold data. */
export const isInUse = ({ state, drain }: DriveRecord): boolean => state === 'active' && drain?.state !== 'empty'

export const refusesWrites = (code: PlacementPlan | null, refusesUnprotected: boolean): boolean =>
  code === null || (code.m === 0 && refusesUnprotected)
