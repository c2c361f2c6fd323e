/** The node's own API (/api/v1). The types of its answers come from the node's source. */
import type { auditEntry } from '../../main/api/routes/audit.ts'
import type { quotaLimits, bucketUsage, regions } from '../../main/api/routes/buckets.ts'
import type { clusterStatus, event, step } from '../../main/api/routes/cluster.ts'
import type { background, check, plan, rates, scrubbing } from '../../main/api/routes/operations.ts'
import type { TypeOf } from '../../main/api/routes/schema.ts'
import type { credentials, session } from '../../main/api/routes/session.ts'
import { send } from './http.ts'

export type Credentials = TypeOf<typeof credentials>
export type Session = TypeOf<typeof session>

export type ClusterStatus = TypeOf<typeof clusterStatus>
export type ClusterNode = ClusterStatus['nodes'][number]
export type HealthCheck = ClusterStatus['health']['checks'][number]
export type Drive = ClusterNode['drives'][number]
export type ClusterEvent = TypeOf<typeof event>
export type TrafficStep = TypeOf<typeof step>

export async function api<T>(
  method: string,
  path: string,
  { body, signal }: { body?: object; signal?: AbortSignal | undefined } = {},
): Promise<T> {
  const answer = await send(`/api/v1${path}`, {
    method,
    signal,
    ...(body === undefined ? {} : { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }),
  })
  return (answer.status === 204 ? undefined : await answer.json()) as T
}

/** Sorts `disk2` before `disk10`. */
const { compare } = new Intl.Collator('en', { numeric: true })

/** Returns the state of the region. Its nodes are sorted by host, and their drives by path. */
export async function clusterState(signal?: AbortSignal): Promise<ClusterStatus> {
  const status = await api<ClusterStatus>('GET', '/cluster', { signal })
  const nodes = status.nodes
    .map((node) => ({ ...node, drives: node.drives.toSorted((a, b) => compare(a.path, b.path)) }))
    .sort((a, b) => compare(nodeName(a), nodeName(b)) || compare(a.drives[0]?.path ?? '', b.drives[0]?.path ?? ''))
  return { ...status, nodes }
}

/** Returns the newest events, oldest first. With `before`, it returns only events older than the event with that id. */
export const lastEvents = (limit: number, before?: number, signal?: AbortSignal): Promise<ClusterEvent[]> =>
  api('GET', `/cluster/events?limit=${limit}${before === undefined ? '' : `&before=${before}`}`, { signal })

/** The host name of the node. A node of an earlier version has none, and gets its address or the end of its id. */
export function nodeName({ id, name, addrs }: Pick<ClusterNode, 'id' | 'name' | 'addrs'>): string {
  if (name !== id) return name
  const [, host] = /^\/(?:ip[46]|dns[46]?)\/([^/]+)/.exec(addrs[0] ?? '') ?? []
  return host ?? `…${id.slice(-8)}`
}

/** Shortens the node ids and the 32-digit hex ids in a message to their last eight characters. */
export const shortened = (text: string): string =>
  text.replace(/\b12D3Koo\w{37}(\w{8})\b/g, '…$1').replace(/\b[\da-f]{24}([\da-f]{8})\b/g, '…$1')

export type Health = 'good' | 'warn' | 'bad' | 'off'
const DRIVE_HEALTH: Readonly<Record<string, Health>> = {
  online: 'good',
  full: 'warn',
  drained: 'off',
  hung: 'bad',
  failed: 'bad',
  offline: 'bad',
  lost: 'bad',
}
const NODE_HEALTH: Readonly<Record<string, Health>> = {
  alive: 'good',
  suspect: 'warn',
  dead: 'bad',
  left: 'off',
  refused: 'bad',
  unreachable: 'bad',
  maintenance: 'warn',
}
export const driveHealth = ({ state, drain }: Drive): Health =>
  state === 'online' && drain != null ? 'warn' : (DRIVE_HEALTH[state] ?? 'warn')
export const nodeHealth = (node: ClusterNode): Health => NODE_HEALTH[nodeState(node)] ?? 'warn'
export const nodeState = ({ state, unreachable, inMaintenance }: ClusterNode): string =>
  inMaintenance ? 'maintenance' : unreachable ? 'unreachable' : state

export type BucketUsage = TypeOf<typeof bucketUsage>
export type BucketQuota = TypeOf<typeof quotaLimits>
export type AuditEntry = TypeOf<typeof auditEntry>
export type Region = TypeOf<typeof regions>[number]

export type RebalancingPlan = TypeOf<typeof plan>
export type Rates = TypeOf<typeof rates>
export type Check = TypeOf<typeof check>
export type Scrubbing = TypeOf<typeof scrubbing>
export type Background = TypeOf<typeof background>
