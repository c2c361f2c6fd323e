/** A node of this checkout with the default settings, in a folder of its own. */
import { readFileSync } from 'node:fs'
import { clusterState } from '../test/support/cluster.ts'
import { NodeProcess } from '../test/support/node-process.ts'
import { createEmbeddedPostgres } from '../test/support/postgres-templates.ts'
import { until } from '../test/support/until.ts'
import { roundTripsOf } from './counts.ts'
import { serverMask } from './cpu-masks.ts'
import { startDistantDatabase } from './distant-database.ts'
import { cpuSeconds, cpuSecondsOfTree, processesOfTree } from './processes.ts'
import { checkNoDriveWasGivenUp, slowDrivesOn } from './slow-drive.ts'
import type { Certificate, Target } from './target.ts'

const START_MS = 120_000

export interface AnvilSettings {
  /** null: what the node chooses by itself. */
  workers: number | null
  gatewayThreads: number | null
  drives: number
  /** Folder of the Anvil to run. @default this checkout */
  checkout?: string | undefined
  /** @default clients use no TLS */
  certificate?: Certificate | undefined
  hasSlowDrives?: boolean
  /** With `hasSlowDrives`, so many drives have no limit. @default 0 */
  fastDrives?: number
  /** With this, the node has a Postgres of its own, and each round trip takes that much longer. */
  databaseDelayMs?: number | undefined
}

export const settingsName = ({ workers, gatewayThreads, drives }: AnvilSettings): string =>
  `anvil, workers ${workers ?? 'default'}, gateways ${gatewayThreads ?? 'default'}, ${drives} ${drives === 1 ? 'drive' : 'drives'}`

export interface AnvilTarget extends Target {
  node: NodeProcess
}

/** @param env more of its environment */
export async function startAnvil(settings: AnvilSettings, env: Record<string, string> = {}): Promise<AnvilTarget> {
  const { workers, gatewayThreads, drives, checkout, certificate, hasSlowDrives, databaseDelayMs } = settings
  const database = databaseDelayMs === undefined ? null : await startDistantDatabase(databaseDelayMs)
  const node = await NodeProcess.create({
    drives,
    checkout,
    env: {
      RUST_LOG: 'warn',
      // as users have it, and not the tests
      ANVIL_METADATA_COPIES: 'auto',
      ANVIL_UNDELETE_SECS: '3600',
      ...(workers === null ? {} : { ANVIL_WORKERS: String(workers) }),
      ...(gatewayThreads === null ? {} : { ANVIL_GATEWAY_THREADS: String(gatewayThreads) }),
      ...(certificate && { ANVIL_TLS_CERT_FILE: certificate.certFile, ANVIL_TLS_KEY_FILE: certificate.keyFile }),
      ...database?.env,
      ...serverMask,
      ...env,
    },
  })
  if (checkout === undefined && node.env['REGIONAL_DATABASE_URL'] === undefined)
    await createEmbeddedPostgres(node.stateDir)
  const slowDrives = hasSlowDrives === true ? slowDrivesOn(node.drives, settings.fastDrives) : []
  node.launch()
  // `untilReady` cannot ask a node that uses TLS.
  if (certificate === undefined) await node.untilReady(START_MS)
  else await until('the node runs', () => clusterState(node), { timeoutMs: START_MS, detail: () => node.logTail() })
  const postgres = (): number[] => [database?.pid ?? node.postmasterPid() ?? []].flat()
  return {
    node,
    name: settingsName(settings),
    port: node.port,
    credentials: node.credentials,
    pid: () => node.pid,
    certificate,
    processes: () => [node.pid, ...postgres().flatMap(processesOfTree)],
    folders: [node.stateDir, ...node.drives],
    drives: node.drives,
    roundTrips: () => roundTripsOf(node.env['ANVIL_METRICS_BIND_ADDR']!),
    cpu: () => ({ server: cpuSeconds(node.pid), database: postgres().map(cpuSecondsOfTree)[0] ?? 0 }),
    async stop() {
      const exit = await node.stop()
      const tail = node.logTail()
      const log = readFileSync(node.logFile, 'utf8')
      for (const drive of slowDrives) drive.remove()
      await node.dispose()
      await database?.stop()
      if (hasSlowDrives === true) checkNoDriveWasGivenUp(log)
      if (exit.code !== 0) throw new Error(`the node ended with ${exit.code ?? exit.signal}\n${tail}`)
    },
  }
}
