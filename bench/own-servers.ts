/**
 * How long a restore of the operator's servers takes on a host with a standby. Three nodes and two servers run on this
 * machine. The objects are rows alone, written by SQL. Afterwards the new database is lost at once, which a large one
 * suffers before its first backup, and every acknowledged write must come back again.
 *
 *   node scripts/node24.mjs bench/own-servers.ts [objects, default 10000]
 */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { withClient } from '../src/main/postgres/connection.ts'
import { JoinedCluster } from '../test/support/joined-cluster.ts'
import type { NodeProcess } from '../test/support/node-process.ts'
import { signedRequest } from '../test/support/raw-http.ts'
import { runSqlFiles, startComposePostgres } from '../test/support/servers/compose-postgres.ts'
import { until } from '../test/support/until.ts'
import { BUCKET, fill } from './many-rows.ts'

const OBJECTS = Number(process.argv[2] ?? 10_000)
const PATIENTLY = { timeoutMs: 30 * 60_000 }

async function restore(node: NodeProcess, what: string): Promise<void> {
  const beganMs = performance.now()
  await node.admin('metadata', 'restore')
  await until('the node takes writes', () => cluster.write(node).then(() => true), PATIENTLY)
  const seconds = ((performance.now() - beganMs) / 1000).toFixed(1)
  process.stdout.write(`${what}, ${OBJECTS} objects: ${seconds} s from the command to the first writes\n`)
}

const global = await startComposePostgres('anvil_global', { files: ['role.sql'] })
const regional = await startComposePostgres('anvil_regional', { files: ['role.sql'] })
const cluster = await JoinedCluster.started(
  {},
  {
    GLOBAL_DATABASE_URL: global.url,
    REGIONAL_DATABASE_URL: regional.url,
    REGION: 'us-east-1',
    JWT_SECRET: 'bench-jwt-secret-0000',
    ANVIL_SECRET_ENCRYPTION_KEY: 'ab'.repeat(32),
    ANVIL_CLUSTER_SECRET: 'bench-cluster-secret-0000',
  },
)
try {
  const first = cluster.nodes[0]!
  await signedRequest(first.port, first.credentials, { method: 'PUT', path: `/${BUCKET}` })
  await fill(first, OBJECTS, {
    sql: (text, values) => withClient(regional.config, async (client) => (await client.query(text, values)).rows),
  })
  await cluster.grow(2)
  for (const server of [global, regional]) await runSqlFiles(server.config, ['mirror.sql'], '')
  const ready = (): Promise<NodeProcess[]> => cluster.untilProtected(1).then(() => cluster.standbys(2))
  const [host, other] = (await until('the standbys are ready', ready, PATIENTLY)) as [NodeProcess, NodeProcess]
  await cluster.write(first)
  await Promise.all([global.kill9(), regional.kill9()])
  await restore(host, 'from a standby')

  await cluster.powerOff(host)
  rmSync(join(host.stateDir, 'postgres'), { recursive: true })
  const started = host.start()
  await until('the node has noticed its loss', () => host.log().includes('the database of this node is gone'))
  await Promise.all([restore(other, 'then from a backup'), started])
  await cluster.verify(other)
} finally {
  await cluster.dispose()
  await Promise.all([global.stop(), regional.stop()])
}
