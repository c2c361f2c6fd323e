/** A cluster of real nodes that begins as one host, and grows by invitations. */
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import type { ClusterStatus__Output } from '../../src/main/grpc/generated/anvil/v1/ClusterStatus.ts'
import type { Invitation } from '../../src/main/joining/contract.ts'
import { bytes } from './bytes.ts'
import { Load } from './load.ts'
import { NodeProcess, type NodeOptions } from './node-process.ts'
import { signedRequest } from './raw-http.ts'
import { s3Path } from './sigv4.ts'
import { until } from './until.ts'

const SMALL = { ANVIL_WORKERS: '1', ANVIL_GATEWAY_THREADS: '0', ANVIL_MEMORY_LIMIT: '64MiB' }
const BUCKET = 'joined'
/** One size that stays in the database, and one that goes to the drives. */
const SIZES = [100, 200_000]

export const clusterStatus = (node: NodeProcess) =>
  node.adminSocket('GET', '/cluster') as Promise<ClusterStatus__Output>

export class JoinedCluster {
  /** All nodes that were made, also those that were stopped or destroyed. */
  readonly nodes: NodeProcess[] = []
  /** The acknowledged objects. */
  readonly written = new Map<string, { seed: number; size: number }>()
  readonly #options: NodeOptions
  readonly #loads: Load[] = []

  private constructor(options: NodeOptions) {
    this.#options = { ...options, env: { ...SMALL, ...options.env } }
  }

  /** One host with a bucket and some objects. `firstEnv` is for this host alone. */
  static async started(options: NodeOptions = {}, firstEnv: Record<string, string> = {}): Promise<JoinedCluster> {
    const cluster = new JoinedCluster(options)
    const first = await NodeProcess.started({ ...cluster.#options, env: { ...cluster.#options.env, ...firstEnv } })
    cluster.nodes.push(first)
    assert.equal(
      (await signedRequest(first.port, first.credentials, { method: 'PUT', path: `/${BUCKET}` })).status,
      200,
    )
    await cluster.write(first)
    return cluster
  }

  get running(): NodeProcess[] {
    return this.nodes.filter((node) => node.running)
  }

  async invite(...args: string[]): Promise<Invitation> {
    const { code, stdout, stderr } = await this.running[0]!.anvil('cluster', 'invite', '--json', ...args)
    assert.equal(code, 0, stderr)
    return JSON.parse(stdout) as Invitation
  }

  /** A host with folders and ports, and no settings of the cluster. It does not run yet. */
  async prepare(env: Record<string, string> = {}): Promise<NodeProcess> {
    const unset = { ANVIL_BOOTSTRAP_ACCESS_KEY: '', ANVIL_BOOTSTRAP_SECRET_KEY: '' }
    const node = await NodeProcess.create({
      ...this.#options,
      args: [],
      env: { ...this.#options.env, ...unset, ...env },
    })
    this.nodes.push(node)
    return node
  }

  /** Lets this many hosts join at once. Their later starts get no token. */
  async grow(count: number): Promise<NodeProcess[]> {
    const { token } = await this.invite('--uses', String(count))
    const added: NodeProcess[] = []
    while (added.length < count) added.push(await this.prepare({ ANVIL_JOIN: token }))
    await Promise.all(added.map((node) => node.start()))
    for (const node of added) delete node.env['ANVIL_JOIN']
    return added
  }

  /** Waits until the status says that this many hosts may be lost, for both databases. */
  async untilProtected(hosts: number, node = this.running[0]!): Promise<ClusterStatus__Output> {
    let last: ClusterStatus__Output | null = null
    return until(
      `${hosts} hosts may be lost`,
      async () => {
        await Promise.allSettled(this.running.map((one) => one.adminSocket('POST', '/run-now')))
        const { metadata, redundancy } = (last = await clusterStatus(node))
        const isProtected = [metadata!.global!, metadata!.regional!].every(({ hostsMayFail }) => hostsMayFail >= hosts)
        return isProtected && !redundancy!.singleNodeAtRisk ? last : null
      },
      {
        timeoutMs: 120_000,
        everyMs: 300,
        detail: () => `${JSON.stringify([last?.metadata, last?.redundancy, last?.warnings])}\n${this.logTails()}`,
      },
    )
  }

  /** Waits until the node's status shows this many standbys. Resolves with the node that runs the database. */
  async untilStandbys(count: number, node = this.running[0]!): Promise<NodeProcess> {
    let last: ClusterStatus__Output | null = null
    await until(
      `${count} standbys are ready`,
      async () =>
        (last = await clusterStatus(node)).nodes.filter((one) => one.databaseRole === 'standby').length === count,
      { timeoutMs: 120_000, everyMs: 300, detail: () => `${JSON.stringify(last?.metadata)}\n${this.logTails()}` },
    )
    return this.running.find((one) => one.postmasterPid() !== null)!
  }

  /** Waits until this many nodes keep a standby. Resolves with them. */
  async standbys(count: number): Promise<NodeProcess[]> {
    await this.untilStandbys(count)
    const statuses = await Promise.all(this.running.map(clusterStatus))
    const roleOf = (at: number) => statuses[0]!.nodes.find(({ id }) => id === statuses[at]!.nodeId)!.databaseRole
    return this.running.filter((_, at) => roleOf(at) === 'standby')
  }

  /** Waits until the status says that a failover is possible. Resolves with the node that runs the database. */
  async untilMayFailOver(node = this.running[0]!): Promise<NodeProcess> {
    let lines: string[] = []
    await until(
      'a failover is possible',
      async () =>
        (lines = (await clusterStatus(node)).metadata!.standbys).some((line) =>
          line.startsWith('a failover is possible'),
        ),
      { timeoutMs: 120_000, everyMs: 300, detail: () => `${lines.join('\n')}\n${this.logTails()}` },
    )
    return this.running.find((one) => one.postmasterPid() !== null)!
  }

  /** Turns the database's host off. Resolves with that node, and with the one that has taken over. */
  async failOver(): Promise<[NodeProcess, NodeProcess]> {
    const host = await this.untilMayFailOver()
    await this.powerOff(host)
    const patiently = { timeoutMs: 120_000, detail: () => this.logTails() }
    const findTaker = () => this.running.find((node) => node.postmasterPid() !== null)
    const taker = await until('a standby has taken over', findTaker, patiently)
    await until('it takes writes', () => this.write(taker).then(() => true), patiently)
    return [host, taker]
  }

  async write(node: NodeProcess): Promise<void> {
    for (const size of [...SIZES, ...SIZES]) {
      const seed = this.written.size
      const request = { method: 'PUT', path: s3Path(BUCKET, `object-${seed}`), body: bytes(size, seed) }
      const { status, body } = await signedRequest(node.port, node.credentials, request)
      assert.equal(status, 200, `${body.toString()}\n${this.logTails()}`)
      this.written.set(`object-${seed}`, { seed, size })
    }
  }

  load(nodes: () => readonly NodeProcess[]): Load {
    this.#loads.push(new Load({ bucket: BUCKET, nodes, perSecond: 20, sizes: SIZES }, this.written))
    return this.#loads.at(-1)!
  }

  /** Reads every acknowledged object. */
  async verify(node: NodeProcess): Promise<void> {
    for (const [key, { seed, size }] of this.written) {
      const { status, body } = await signedRequest(node.port, node.credentials, {
        method: 'GET',
        path: s3Path(BUCKET, key),
      })
      assert.equal(status, 200, `${key}: ${body.toString()}\n${node.logTail()}`)
      assert.ok(body.equals(bytes(size, seed)), `${key} has other bytes`)
    }
  }

  /** Kills the node and its Postgres at once. */
  async powerOff(node: NodeProcess): Promise<void> {
    node.killEverything()
    await node.exit
    await until('the postmaster is gone', () => node.postmasters().length === 0)
  }

  async destroy(node: NodeProcess): Promise<void> {
    await this.powerOff(node)
    for (const folder of [node.stateDir, ...node.drives]) rmSync(folder, { recursive: true, force: true })
  }

  logTails(): string {
    return this.nodes.map((node, i) => `node ${i} (${node.running ? 'running' : 'ended'}) ${node.logTail()}`).join('\n')
  }

  async dispose(): Promise<void> {
    await Promise.all([...this.#loads.map((load) => load.stop()), ...this.nodes.map((node) => node.dispose())])
  }
}
