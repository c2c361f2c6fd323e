/** Some hosts in one of the two set-ups that have a mirror. None of them is the host of the test's clients. */
import assert from 'node:assert/strict'
import type { ClusterStatus__Output } from '../../src/main/grpc/generated/anvil/v1/ClusterStatus.ts'
import { withClient } from '../../src/main/postgres/connection.ts'
import { SHORT_DAYS } from '../histories/load.ts'
import { blockWith } from '../support/console/pages.ts'
import { until } from '../support/until.ts'
import { anvil, type AnvilNode, CREDENTIALS, logTail, startNode } from './anvil-node.ts'
import { type Databases, startServers } from './databases.ts'
import { firstNode, furtherNode, variables } from './deployment.ts'
import { type Host, joinHost, plugIn, unplug } from './network.ts'
import { argumentsOf, follow } from './reader.ts'
import type { Runtime } from './scenarios/runtime.ts'
import type { Stage } from './steps.ts'

export type SetUp = 'token' | 'tutorial'

const PATIENCE_MS = 300_000
const VOLUMES = ['/data', '/state']
/** Four nodes share the cores of one machine. */
const SMALL = { ANVIL_WORKERS: '1', ANVIL_GATEWAY_THREADS: '0', ENABLE_MDNS: 'false' }
/** The placement groups that hold objects, and survive fewer than two lost drives. */
const WEAK = `SELECT FROM blobs JOIN placement_groups AS g ON g.id = pg_id
  WHERE m < 2 AND NOT EXISTS (SELECT FROM gc_queue WHERE gc_queue.blob_id = blobs.blob_id) LIMIT 1`

let made = 0

export class Site {
  /** The nodes that belong to the cluster. */
  nodes: AnvilNode[] = []
  /** The node on the host that runs Postgres. */
  withDatabase!: AnvilNode
  readonly hosts: Host[]
  readonly #stage: Stage
  readonly #runtime: Runtime
  readonly #env: Record<string, string>
  #servers: Databases | null = null

  private constructor(stage: Stage, runtime: Runtime, hosts: Host[], env: Record<string, string>) {
    this.#env = env
    this.#stage = stage
    this.#runtime = runtime
    this.hosts = hosts
  }

  /** @param env settings of all nodes */
  static async made(stage: Stage, runtime: Runtime, { count = 4, env = {} } = {}): Promise<Site> {
    const hosts: Host[] = []
    for (let number = 2; number < 2 + count; number++) {
      const host = await joinHost(stage.owner, number)
      stage.after(() => host.namespace.remove())
      hosts.push(host)
    }
    const site = new Site(stage, runtime, hosts, env)
    stage.after(() => site.clear())
    return site
  }

  /** One host, as `npm start` or the image starts it. */
  async startAlone(): Promise<AnvilNode> {
    const { accessKeyId, secretAccessKey } = CREDENTIALS
    const env = { ANVIL_BOOTSTRAP_ACCESS_KEY: accessKeyId, ANVIL_BOOTSTRAP_SECRET_KEY: secretAccessKey, ...SHORT_DAYS }
    this.withDatabase = await this.#start(
      this.hosts[0]!,
      env,
      this.#runtime.name === 'containers' ? [] : ['--init-cluster'],
    )
    return this.withDatabase
  }

  /** The two commands of the README. A container gets the token as the invitation prints it for Docker. */
  async join(host: Host): Promise<AnvilNode> {
    const block = blockWith('README.md', 'cluster invite')
    const { code, stdout, stderr } = await follow(this.nodes.at(-1)!, block)
    assert.equal(code, 0, stderr)
    if (this.#runtime.name === 'containers')
      return this.#start(
        host,
        Object.fromEntries([...stdout.matchAll(/ -e (ANVIL_\w+)=(\S+)/g)].map((one) => one.slice(1))),
        [],
      )
    const [, token] = /anvil --join (\S+)/.exec(stdout)!
    return this.#start(
      host,
      {},
      argumentsOf(block)[1]!.map((word) => word.replace('TOKEN', token!)),
    )
  }

  async start(setUp: SetUp): Promise<void> {
    const [a, ...others] = this.hosts as [Host, ...Host[]]
    if (setUp === 'token') {
      await this.startAlone()
      for (const host of others) await this.join(host)
      return
    }
    this.#servers = await startServers(variables, { network: a.namespace.path })
    const settings = [firstNode(a), ...others.map((host, i) => furtherNode(host, i + 2, a))]
    for (const { host, env, args } of settings) {
      for (const name of ['GLOBAL_DATABASE_URL', 'REGIONAL_DATABASE_URL'])
        env[name] = env[name]!.replace('@203.0.113.1:', `@${a.address}:`)
      await this.#start(host, { ...env, REGION: 'us-east-1', ...SHORT_DAYS }, args)
    }
    this.withDatabase = this.nodes[0]!
  }

  /** Waits until the status says that so many hosts may be lost. It says that of two only for the metadata. */
  async untilMayLose(hosts: number): Promise<void> {
    let last: ClusterStatus__Output | null = null
    const mayLose = async (): Promise<boolean> => {
      const { nodes, metadata, redundancy } = (last = await statusOf(this.nodes.at(-1)!))
      const isMirrored = [metadata!.global!, metadata!.regional!].every(({ hostsMayFail }) => hostsMayFail === 2)
      const isWhole =
        nodes.filter(({ state }) => state === 'alive').length === this.nodes.length && redundancy!.groupsBelowFull === 0
      return isMirrored && isWhole && !redundancy!.singleNodeAtRisk && (hosts < 2 || (await this.#weakGroups()) === 0)
    }
    await until(`${hosts} hosts may be lost`, mayLose, {
      timeoutMs: PATIENCE_MS,
      everyMs: 1000,
      detail: async () => `${JSON.stringify([last?.metadata, last?.redundancy, last?.warnings])}\n${await this.logs()}`,
    })
  }

  /** Waits until the status of this node says that a failover is possible, and notes the node with the database. */
  async untilMayFailOver(asked: AnvilNode): Promise<void> {
    let last: ClusterStatus__Output | null = null
    const isPossible = async (): Promise<boolean> =>
      (last = await statusOf(asked)).metadata!.standbys.some((line) => line.startsWith('a failover is possible'))
    await until('a failover is possible', isPossible, {
      timeoutMs: PATIENCE_MS,
      everyMs: 300,
      detail: async () => `${JSON.stringify([last?.metadata, last?.warnings])}\n${await this.logs()}`,
    })
    const { addrs } = last!.nodes.find(({ databaseRole }) => databaseRole === 'primary')!
    this.withDatabase = this.nodes.find(({ host }) => addrs.some((addr) => addr.includes(`/${host.address}/`)))!
  }

  /** Everything on the node's host ends at once, without a word to the others. */
  async powerOff(node: AnvilNode): Promise<void> {
    await unplug(node.host)
    await node.host.namespace.kill()
    await until(`${node.name} has ended`, async () => !(await node.running()))
  }

  async powerOn(node: AnvilNode): Promise<void> {
    await plugIn(node.host)
    await node.launch()
  }

  /** Removes the disks of a host that is off, and lets the empty host be used again. */
  async wipe(node: AnvilNode): Promise<void> {
    this.nodes = this.nodes.filter((one) => one !== node)
    await node.dispose()
    if (node.host === this.hosts[0]) await this.#stopServers()
  }

  async clear(): Promise<void> {
    for (const node of this.nodes) if (await node.running()) await node.kill()
    for (const host of this.hosts) await host.namespace.kill()
    for (const node of this.nodes.splice(0)) await node.dispose()
    await this.#stopServers()
    for (const host of this.hosts) await plugIn(host)
  }

  async logs(): Promise<string> {
    return (await Promise.all(this.nodes.map(logTail))).join('\n')
  }

  async #stopServers(): Promise<void> {
    await this.#servers?.stop()
    this.#servers = null
  }

  async #start(host: Host, env: Record<string, string>, args: string[]): Promise<AnvilNode> {
    const settings = {
      name: `node${++made}`,
      host,
      namespace: host.namespace,
      env: { ...env, ...this.#env, ...SMALL },
      args,
      volumes: VOLUMES,
    }
    const node = this.#runtime.node({ ...this.#stage, after: () => {} }, settings)
    this.nodes.push(node)
    await plugIn(host)
    await startNode(node)
    return node
  }

  async #weakGroups(): Promise<number | null> {
    const isOwn = this.#servers !== null && this.withDatabase.host === this.hosts[0]
    if (!isOwn) return this.withDatabase.countRows(WEAK)
    return (await withClient(this.#servers!.regional.config, (client) => client.query(WEAK))).rowCount
  }
}

export const statusOf = async (node: AnvilNode): Promise<ClusterStatus__Output> =>
  JSON.parse(await anvil(node, 'cluster', 'status', '--json')) as ClusterStatus__Output
