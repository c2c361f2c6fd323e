/** What the parts of the mirror need of their node. All of it exists before the node has a database. */
import type { DatabaseGate } from '../postgres/database-gate.ts'
import type { NodeId } from '../../shared/ids.ts'
import type { Logger } from '../../shared/logger.ts'
import type { Native } from '../../shared/native.ts'
import type { NodeCalls } from '../cluster/calls.ts'
import type { KnownCluster } from '../cluster/known-cluster.ts'
import type { Config } from '../config/contract.ts'
import type { MirrorDrives } from './drives.ts'
import type { MirrorLogs } from './log/logs.ts'
import type { DatabasePlace } from './place/database-place.ts'
import type { PlaceNews } from './place/place-news.ts'

export interface MirrorHost {
  config: Config
  native: Native
  logger: Logger
  nodeId: NodeId
  cluster: KnownCluster
  calls: NodeCalls
  gate: DatabaseGate
  drives: MirrorDrives
}

export interface MirrorParts {
  node: MirrorHost
  place: DatabasePlace
  news: PlaceNews
  logs: MirrorLogs
}
