/** Two rules that the status keeps whatever has happened. Each function returns how a rule is broken, or null. */
import type { HealthCheck__Output as Check } from '../../src/main/grpc/generated/anvil/v1/HealthCheck.ts'
import type { Stage } from './stage.ts'
import { isFailure } from './weather.ts'

/** The status has this long to notice that requests fail. */
const FAILING_MS = 20_000

/** If a kind of request fails on all nodes, a critical check names the cause. */
export function unnamedOutage({ weather, answering }: Stage, checks: readonly Check[]): string | null {
  if (answering.length === 0 || checks.some(({ severity }) => severity === 'critical')) return null
  const sinceMs = performance.now() - FAILING_MS
  const recent = weather.outcomes.filter(({ beganMs, tookMs }) => beganMs + tookMs > sinceMs)
  for (const [kind, outcomes] of Map.groupBy(recent, ({ what }) => what))
    if (outcomes.every(isFailure) && answering.every((node) => outcomes.some((one) => one.node === node)))
      return `every ${kind} fails on all nodes (${outcomes.at(-1)!.code}), and no check is critical`
  return null
}

/** "Loses data" is said only of data that a client can read. */
export const claimedRisk = (checks: readonly Check[]): string | null =>
  checks
    .filter(({ severity }) => severity !== 'notice')
    .flatMap(({ details }) => details)
    .find((line) => line.includes('loses data') && line.includes('placement group')) ?? null

/** Whether an object that clients can read could spare no shard, if this many nodes were away. */
export async function hasObjectAtRisk(stage: Stage, absentNodes: number): Promise<boolean> {
  const atRisk = `(SELECT FROM blobs b JOIN placement_groups g ON g.id = b.pg_id
    WHERE b.refs > 0 AND g.m <= $1 + (SELECT count(*) FROM drives WHERE state = 1 AND drive_id = ANY (g.members))
      + (SELECT count(*) FROM repair_queue r WHERE (r.bucket_id, r.blob_id) = (b.bucket_id, b.blob_id))
    LIMIT 1) AS one`
  return (await stage.count(atRisk, [absentNodes])) > 0
}
