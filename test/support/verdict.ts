/** The verdict of the health checks, as a running node gives it. */
import type { ClusterStatus__Output } from '../../src/main/grpc/generated/anvil/v1/ClusterStatus.ts'
import type { HealthCheck__Output } from '../../src/main/grpc/generated/anvil/v1/HealthCheck.ts'
import type { NodeProcess } from './node-process.ts'
import { until } from './until.ts'

/** A fault is named, and forgotten after its repair, within this time. */
export const VERDICT_MS = 30_000
/** Tests wait longer, because others keep the machine busy. */
const PATIENCE_MS = 3 * VERDICT_MS

/** What is true of every test cluster, or depends on the machine. */
export const OF_THE_SET_UP = ['metadata-unprotected', 'space-low']

export const clusterStatus = async (node: NodeProcess): Promise<ClusterStatus__Output> =>
  (await node.adminSocket('GET', '/cluster')) as ClusterStatus__Output

export const checksOf = async (node: NodeProcess): Promise<HealthCheck__Output[]> =>
  (await clusterStatus(node)).health!.checks

export const faultsIn = (checks: readonly HealthCheck__Output[]): HealthCheck__Output[] =>
  checks.filter(({ name, severity }) => severity !== 'notice' && !OF_THE_SET_UP.includes(name))

/** Waits until the check fails, with a line that matches. */
export function untilCheck(node: NodeProcess, name: string, line = /./): Promise<HealthCheck__Output> {
  let last: HealthCheck__Output[] = []
  return until(
    `${name} fails with ${line}`,
    async () => (last = await checksOf(node)).find((one) => one.name === name && line.test(one.details.join('\n'))),
    { timeoutMs: PATIENCE_MS, everyMs: 250, detail: () => `${JSON.stringify(last, null, 1)}\n${node.logTail()}` },
  )
}

/** Waits until no node names a fault. */
export async function untilClean(nodes: readonly NodeProcess[]): Promise<void> {
  for (const node of nodes) {
    let last: HealthCheck__Output[] = []
    await until('the verdict is clean', async () => (last = faultsIn(await checksOf(node))).length === 0, {
      timeoutMs: PATIENCE_MS,
      everyMs: 250,
      detail: () => `${JSON.stringify(last, null, 1)}\n${node.logTail()}`,
    })
  }
}

export const metricsOf = async (node: NodeProcess): Promise<string> =>
  (await fetch(`http://${node.env['ANVIL_METRICS_BIND_ADDR']}/metrics`)).text()
