/** What the main thread and a gateway thread say to each other. */
import type { ClientConfig } from 'pg'
import type { PgId } from '../../../shared/ids.ts'
import type { Config } from '../../config/contract.ts'
import type { GatewayHealth } from '../../gateway/index.ts'
import type { ClusterEvent } from '../../cluster/membership/contract.ts'
import type { MetricValues } from '../../observability/thread-metrics.ts'
import type { TrafficCounts } from '../../observability/traffic.ts'
import type { DriveView } from '../../placement/groups.ts'

/** What all gateways of a process are told when it changes. */
export interface NodeView {
  drives: DriveView
  health: GatewayHealth
  ready: GatewayHealth
}

export interface ThreadData {
  /** `gateway-1` and so on. */
  thread: string
  config: Config
  global: ClientConfig
  regional: ClientConfig
  view: NodeView
  /** Shared by all gateways of the process, to limit the rates of access keys. */
  rates: SharedArrayBuffer
}

export interface GatewayReport {
  /** Groups with an upload in them. */
  inUse: PgId[]
  /** When the oldest running read started, by `monotonicMs`; null: none runs. */
  oldestReadMs: number | null
}

export type ToThread =
  | { type: 'view'; view: NodeView }
  /** Something was changed in another thread, or on another node. */
  | { type: 'event'; event: ClusterEvent }
  /** Groups were sealed: begin no more uploads in them. */
  | { type: 'sealed'; ids: ReadonlySet<PgId> }
  | { type: 'listen' }
  | { type: 'report' }
  | { type: 'metrics' }
  | { type: 'traffic' }
  | { type: 'drain'; ms: number }
  | { type: 'close' }

/**
 * Each request is answered by the message of the same name, or by `failed`. An error that nobody caught in the thread
 * is `failed` as well. The thread still runs until it is closed: if it ended with open sockets, libuv would abort the
 * process.
 */
export type FromThread =
  | { type: 'created' }
  /** This thread has changed something that others may have cached. It answers no request. */
  | { type: 'event'; event: ClusterEvent }
  | { type: 'failed'; error: Error }
  | { type: 'listen'; port: number }
  | { type: 'report'; report: GatewayReport }
  | { type: 'metrics'; values: MetricValues }
  | { type: 'traffic'; counts: TrafficCounts }
  | { type: 'drain' }
