/**
 * A real cluster for the tests: node processes on loopback that share two databases of a real Postgres, each with its
 * own ports, state and drives, joined through the first one's address. Small on purpose: one drive and one worker each.
 */
import { rmSync } from 'node:fs'
import { Client, type QueryResultRow } from 'pg'
import type { Member } from '../../src/main/cluster/membership/contract.ts'
import { NodeProcess, type NodeHost, type NodeOptions } from './node-process.ts'
import { freePort } from './ports.ts'
import { startPostgres, type TestPostgres } from './postgres.ts'
import { until } from './until.ts'

export interface ClusterOptions extends NodeOptions {
  /** Nodes that are started together. */
  nodes: number
  /** Environment of one node, by its number. */
  envOf?: (index: number) => Record<string, string> | undefined
  /** Where the next node runs. @default loopback */
  nextHost?: () => Promise<NodeHost>
  /** More settings of Postgres. */
  database?: Record<string, string>
  /** @default CLUSTER_REGION */
  region?: string
  /**
   * The global database that several regions share; the cluster's own server then holds the regional one only.
   * @default one of its own
   */
  globalDatabaseUrl?: string
  /**
   * Where nodes reach this process, for a regional database that can fail over.
   * @default a Unix socket, and no failover
   */
  failoverHost?: string
}

export const CLUSTER_REGION = 'us-east-1'
const DATABASE_LOGIN = { user: 'anvil', password: 'test-password' }

const settingsOf = ({ database }: ClusterOptions): Record<string, string> => ({ max_connections: '300', ...database })
const tcpOf = (port: number | undefined): { port: number; user: string; password: string } | undefined =>
  port === undefined ? undefined : { port, ...DATABASE_LOGIN }

export class TestCluster {
  readonly nodes: NodeProcess[] = []
  readonly #options: ClusterOptions
  #preparing: Promise<unknown> = Promise.resolve()
  readonly #databases: { GLOBAL_DATABASE_URL: string; REGIONAL_DATABASE_URL: string }
  /** Of the primary and of its next standby. */
  #ports: readonly number[]
  #postgres: TestPostgres

  private constructor(postgres: TestPostgres, ports: readonly number[], options: ClusterOptions) {
    const { failoverHost: host } = options
    const servers = ports.map((port) => `${host}:${port}`).join()
    const url = (database: string): string =>
      host === undefined
        ? postgres.url.replace('/postgres?', `/${database}?`)
        : `postgres://${DATABASE_LOGIN.user}:${DATABASE_LOGIN.password}@${servers}/${database}`
    this.#postgres = postgres
    this.#ports = ports
    this.#options = options
    this.#databases = {
      GLOBAL_DATABASE_URL: options.globalDatabaseUrl ?? url('anvil_global'),
      REGIONAL_DATABASE_URL: url('anvil_regional'),
    }
  }

  /** Another one after a failover. */
  get postgres(): TestPostgres {
    return this.#postgres
  }

  /** Its databases, empty; no node is there yet. */
  static async created(options: ClusterOptions): Promise<TestCluster> {
    const ports = options.failoverHost === undefined ? [] : [await freePort(), await freePort()]
    const postgres = await startPostgres({ settings: settingsOf(options), tcp: tcpOf(ports[0]) })
    const cluster = new TestCluster(postgres, ports, options)
    try {
      if (options.globalDatabaseUrl === undefined) await postgres.database('anvil_global')
      await postgres.database('anvil_regional')
    } catch (error) {
      await cluster.dispose()
      throw error
    }
    return cluster
  }

  /**
   * Starts the first node with `--init-cluster`, then all others at once; resolves when each sees all of them alive and
   * answering.
   */
  static async started(options: ClusterOptions): Promise<TestCluster> {
    const cluster = await TestCluster.created(options)
    try {
      await cluster.add(['--init-cluster'])
      await cluster.complete()
    } catch (error) {
      await cluster.dispose()
      throw error
    }
    return cluster
  }

  /**
   * Adds what is missing to the wanted number of nodes, all at once; resolves when each sees all of them alive and
   * answering.
   */
  async complete(): Promise<void> {
    await Promise.all(Array.from({ length: this.#options.nodes - this.nodes.length }, () => this.add()))
    await this.untilWhole()
  }

  /** A synchronous standby of the regional database: what is acknowledged from now on is on both. */
  async startStandby(): Promise<TestPostgres> {
    const standby = await startPostgres({
      settings: settingsOf(this.#options),
      tcp: tcpOf(this.#ports[1]),
      standbyOf: this.#postgres,
    })
    const client = new Client(this.#postgres.config)
    await client.connect()
    try {
      await until(
        'the standby streams',
        async () => (await client.query(`SELECT FROM pg_stat_replication WHERE state = 'streaming'`)).rowCount,
        { timeoutMs: 60_000 },
      )
      await client.query(`ALTER SYSTEM SET synchronous_standby_names = 'standby'`)
      await client.query('SELECT pg_reload_conf()')
      await until(
        'the standby is synchronous',
        async () => (await client.query(`SELECT FROM pg_stat_replication WHERE sync_state = 'sync'`)).rowCount,
        { timeoutMs: 60_000 },
      )
    } finally {
      await client.end()
    }
    return standby
  }

  /** Kills the primary for good, and promotes its standby. */
  async failOver(standby: TestPostgres): Promise<void> {
    const old = this.#postgres
    await old.kill9()
    const client = new Client(standby.config)
    await client.connect()
    await client.query('SELECT pg_promote()')
    await client.end()
    this.#postgres = standby
    this.#ports = this.#ports.toReversed()
    await old.stop()
  }

  get first(): NodeProcess {
    return this.nodes[0]!
  }

  node(index: number): NodeProcess {
    return this.nodes[index]!
  }

  /** Multiaddr that peers dial. */
  addressOf(node: NodeProcess): string {
    return node.env['QUIC_BIND_ADDR']!
  }

  /** One more node, ready when it resolves. */
  async add(args: readonly string[] = [], env: Record<string, string> = {}): Promise<NodeProcess> {
    const node = await this.prepare(args, env)
    await node.start()
    return node
  }

  /** One more node with its folder and its settings; it does not run yet. */
  prepare(args: readonly string[] = [], env: Record<string, string> = {}): Promise<NodeProcess> {
    // one after the other, so that each has the number that it is found by
    const prepared = this.#preparing.then(() => this.#prepare(args, env))
    this.#preparing = prepared.catch(() => undefined) // who asked for it is told
    return prepared
  }

  async #prepare(args: readonly string[], env: Record<string, string>): Promise<NodeProcess> {
    const index = this.nodes.length
    const node = await NodeProcess.create({
      drives: this.#options.drives,
      checkout: this.#options.checkout,
      args,
      host: await this.#options.nextHost?.(),
      env: {
        ...this.#databases,
        REGION: this.#options.region ?? CLUSTER_REGION,
        JWT_SECRET: 'test-jwt-secret-0000',
        ANVIL_SECRET_ENCRYPTION_KEY: 'ab'.repeat(32),
        ANVIL_CLUSTER_SECRET: 'test-cluster-secret-0000',
        ANVIL_WORKERS: '1',
        ANVIL_GATEWAY_THREADS: '0',
        ANVIL_MEMORY_LIMIT: '64MiB',
        ...(index === 0 ? {} : { BOOTSTRAP_ADDRS: this.addressOf(this.first) }),
        ...this.#options.env,
        ...this.#options.envOf?.(index),
        ...env,
      },
    })
    this.nodes.push(node)
    return node
  }

  get running(): NodeProcess[] {
    return this.nodes.filter((node) => node.running)
  }

  /** Resolves when every node that runs sees exactly these alive, with their drives taking new shards. */
  async untilWhole(expected: readonly NodeProcess[] = this.running, timeoutMs = 30_000): Promise<void> {
    const drives = expected.reduce(
      (sum, node) => sum + (node.env['ANVIL_DATA_DIRS'] === 'none' ? 0 : node.drives.length),
      0,
    )
    for (const node of expected) {
      let last: ClusterState | null = null
      await until(
        `node ${this.nodes.indexOf(node)} sees ${expected.length} nodes and ${drives} drives`,
        async () => {
          last = await clusterState(node)
          return (
            last.members.filter((member) => member.state === 'alive').length === expected.length &&
            last.placeable === drives
          )
        },
        { timeoutMs, everyMs: 100, detail: () => `${JSON.stringify(last)}\n${node.logTail()}` },
      )
    }
  }

  /** A query on the regional database. */
  async sql<Row extends QueryResultRow>(query: string, values: unknown[] = []): Promise<Row[]> {
    const client = new Client({ ...this.#postgres.config, database: 'anvil_regional' })
    await client.connect()
    try {
      return (await client.query<Row>(query, values)).rows
    } finally {
      await client.end()
    }
  }

  /** What went wrong may stand in any of them. */
  logTails(): string {
    return this.nodes.map((node, i) => `node ${i} (${node.running ? 'running' : 'ended'}) ${node.logTail()}`).join('\n')
  }

  async dispose(): Promise<void> {
    await Promise.all(
      this.nodes.map(async (node) => {
        // one that was paused by a test does not even die
        if (node.running) node.signal('SIGCONT')
        await node.dispose()
      }),
    )
    await this.#postgres.stop()
    for (const node of this.nodes)
      if (process.env['E2E_KEEP'] !== '1') rmSync(node.dir, { recursive: true, force: true })
  }
}

export interface ClusterState {
  /** Drives that take new shards. */
  placeable: number
  code: string | null
  members: Pick<Member, 'nodeId' | 'state' | 'addrs' | 'processId'>[]
  problems: { peer: string; kind: string; text: string }[]
}

/** How a node sees its cluster, by its admin socket. */
export const clusterState = async (node: NodeProcess): Promise<ClusterState> =>
  ((await node.adminSocket('GET', '/status')) as { cluster: ClusterState }).cluster
