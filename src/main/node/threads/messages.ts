/** The messages between the main thread and a gateway thread or the gRPC thread. */
import type { MessagePort } from 'node:worker_threads'
import type { ClientConfig } from 'pg'
import type { AnvilErrorKind } from '../../../shared/errors.ts'
import type { PgId } from '../../../shared/ids.ts'
import type { TraceBatch, TraceLines, TraceRequest } from '../../../shared/trace/lines.ts'
import type { Config } from '../../config/contract.ts'
import type { Directory } from '../../directory/contract.ts'
import type { ObjectMetadata } from '../../metadata/contract.ts'
import type { RegionStatus } from '../../features/minio-admin/call.ts'
import type { ProbeAnswer, Probes } from '../../health/probes.ts'
import type { MayStopResponse } from '../../grpc/generated/anvil/v1/MayStopResponse.ts'
import type { ClusterEvent } from '../../cluster/membership/contract.ts'
import type { MetricValues } from '../../observability/thread-metrics.ts'
import type { TrafficCounts } from '../../observability/traffic.ts'
import type { DriveView } from '../../placement/groups.ts'

/** The state of the node that gateways need. The main thread sends it to them when it changes. */
export interface NodeView {
  drives: DriveView
  probes: Probes
}

export interface ThreadData {
  /** The name of the thread, such as `gateway-1`. */
  thread: string
  config: Config
  global: ClientConfig
  regional: ClientConfig
  view: NodeView
  /** Memory that all gateways of the process share, to limit the request rates of access keys. */
  rates: SharedArrayBuffer
  /** Memory that all threads share, which says what encryption key they write with. */
  keyMemory: SharedArrayBuffer
  /** The memory of the node's `DatabaseGate`. */
  gate: SharedArrayBuffer
}

export interface GatewayReport {
  /** The placement groups that have a running upload. */
  inUse: ReadonlySet<PgId>
  /** When the oldest running read started, by `monotonicMs`. It is null if no read runs. */
  oldestReadMs: number | null
}

/** The functions that the other threads can call on the main thread. */
export interface MainThread {
  status: () => Promise<RegionStatus>
  stopProbe: () => Promise<ProbeAnswer>
  mayStop: (node: string) => Promise<MayStopResponse>
  isRemoved: (nodeId: string) => Promise<boolean>
  takeTrace: (request: TraceRequest) => Promise<TraceBatch>
  report: () => Promise<object>
  caller: Directory['caller']
  events: ObjectMetadata['journal']['list']
}

/** The result of such a call. An error loses its class on the way, so an AnvilError comes with its kind. */
export type Reply = { value: unknown } | { error: Error; kind: AnvilErrorKind | undefined }

export type ToThread =
  | { type: 'view'; view: NodeView }
  /** Another thread or node has changed a user, bucket or placement group. The thread must update its caches. */
  | { type: 'event'; event: ClusterEvent }
  /**
   * These placement groups were sealed, which means that they take no new objects. The thread must start no more
   * uploads in them. Without `ids`, any group may be sealed.
   */
  | { type: 'sealed'; ids: ReadonlySet<PgId> | undefined }
  | { type: 'listen' }
  /** The node is ready to serve objects. Until this message, the gRPC thread serves only its other services. */
  | { type: 'serve' }
  | { type: 'report' }
  | { type: 'metrics' }
  | { type: 'traffic' }
  | { type: 'trace'; request: TraceRequest }
  | { type: 'drain'; ms: number }
  | { type: 'close' }

/**
 * The messages from a gateway thread to the main thread. The thread answers each request with a message of the same
 * type, or with `failed`.
 * After an uncaught error, the thread also sends `failed`, but keeps running until it is closed. If a thread ended with
 * open sockets, libuv would abort the whole process.
 */
export type FromThread =
  | { type: 'created' }
  /** This thread has changed something that others may have cached. This message is not an answer to a request. */
  | { type: 'event'; event: ClusterEvent }
  /** This thread calls a function of the main thread, which sends one `Reply` to the port. */
  | { type: 'call'; name: keyof MainThread; args: unknown[]; reply: MessagePort }
  | { type: 'failed'; error: Error }
  | { type: 'listen'; port: number }
  | { type: 'listen'; error: Error }
  | { type: 'serve' }
  | { type: 'report'; report: GatewayReport }
  | { type: 'metrics'; values: MetricValues[] }
  | { type: 'traffic'; counts: TrafficCounts[] }
  | { type: 'trace'; taken: TraceLines }
  | { type: 'drain' }
