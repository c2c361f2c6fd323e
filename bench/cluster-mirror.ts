/**
 * `npm run bench:cluster -- --mirror`: what the metadata mirror costs on six hosts, beside a synchronous standby of
 * Postgres. Each contender has the servers of docker/docker-compose.yml, with TLS.
 */
import { figureText, perSecond } from '../src/main/cli/bench/load.ts'
import { median } from '../src/main/cli/bench/turns.ts'
import { withClient } from '../src/main/postgres/connection.ts'
import { HOST_A } from '../test/hosts/network.ts'
import { clusterStatus } from '../test/support/joined-cluster.ts'
import type { NodeHost, NodeProcess } from '../test/support/node-process.ts'
import { freePort } from '../test/support/ports.ts'
import { startPostgres, type TestPostgres } from '../test/support/postgres.ts'
import { startComposePostgres } from '../test/support/servers/compose-postgres.ts'
import { until } from '../test/support/until.ts'
import type { Comparison, Contender } from './against.ts'
import { startCluster } from './cluster-target.ts'
import type { Measurement } from './measure.ts'
import { cpuSecondsOfTree } from './processes.ts'
import { serverCpu } from './report.ts'
import type { Target } from './target.ts'

const PROTECTIONS = ['mirror', 'standby', 'none'] as const
const SETTINGS = { fsync: 'on', shared_buffers: '256MB', max_connections: '300', listen_addresses: `'*'` }
const START_MS = 120_000
// Each server has a listener that ends it.
process.setMaxListeners(20)

export const mirrorContenders = (hosts: readonly NodeHost[]): Contender[] =>
  PROTECTIONS.map((name) => ({ name, isPeer: false, start: () => start(hosts, name) }))

async function start(hosts: readonly NodeHost[], protection: (typeof PROTECTIONS)[number]): Promise<Target> {
  const options = {
    files: protection === 'mirror' ? ['role.sql', 'mirror.sql'] : ['role.sql'],
    settings: SETTINGS,
    access: 'hostssl replication postgres 127.0.0.1/32 scram-sha-256\n',
  }
  const global = await startComposePostgres('anvil_global', options)
  const regional = await startComposePostgres('anvil_regional', options)
  const servers = [global, regional, ...(protection === 'standby' ? [await startStandby(regional)] : [])]
  const env = {
    GLOBAL_DATABASE_URL: global.url.replace('127.0.0.1', HOST_A),
    REGIONAL_DATABASE_URL: regional.url.replace('127.0.0.1', HOST_A),
  }
  const isProtected = async (node: NodeProcess): Promise<boolean> =>
    protection !== 'mirror' ||
    Object.values((await clusterStatus(node)).metadata!).every((one) => one!.hostsMayFail === 2)
  const target = await startCluster(hosts, { env, isReady: isProtected })
  return {
    ...target,
    cpu: () => ({ ...target.cpu(), database: servers.reduce((sum, one) => sum + cpuSecondsOfTree(one.pid()), 0) }),
    async stop() {
      await target.stop()
      // A clean shutdown would wait for the receivers, which are dead.
      await Promise.all(servers.map((server) => server.kill9().then(() => server.stop())))
    },
  }
}

async function startStandby(primary: TestPostgres): Promise<TestPostgres> {
  const { user, password } = primary.config
  const tcp = { port: await freePort(), user, password: password! }
  const standby = await startPostgres({ settings: SETTINGS, tcp, standbyOf: primary })
  await withClient(primary.config, async (client) => {
    await client.query(`ALTER SYSTEM SET synchronous_standby_names = 'standby'`)
    await client.query('SELECT pg_reload_conf()')
    const isSynchronous = async (): Promise<boolean> =>
      (await client.query(`SELECT FROM pg_stat_replication WHERE sync_state = 'sync'`)).rowCount === 1
    await until('the standby is synchronous', isSynchronous, { timeoutMs: START_MS })
  })
  return standby
}

/** One row for each protection. Each ratio is the median of the rounds' ratios. */
export function mirrorRows({ rounds }: Comparison): string[][] {
  const cpu = (one: Measurement): number => serverCpu(one) / (one.requests / 1000)
  const of = (figure: (round: Measurement[]) => number): string => figureText(median(rounds.map(figure)))
  const standby = PROTECTIONS.indexOf('standby')
  return [
    ['protection', 'req/s', 'CPU s for 1000', 'req/s ÷ standby', 'CPU ÷ standby'],
    ...PROTECTIONS.map((name, i) => [
      name,
      of((round) => perSecond(round[i]!)),
      of((round) => cpu(round[i]!)),
      median(rounds.map((round) => perSecond(round[i]!) / perSecond(round[standby]!))).toFixed(2),
      median(rounds.map((round) => cpu(round[i]!) / cpu(round[standby]!))).toFixed(2),
    ]),
  ]
}
