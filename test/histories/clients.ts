/** Sends requests to the running nodes of a cluster, by S3 or gRPC. A request may fail only while a node is away. */
import { makeBearerToken } from '../../src/main/s3/bearer-token.ts'
import { MAX_BEARER_TOKEN_SECONDS } from '../../src/shared/limits.ts'
import { type Answer, ask, type Call } from '../chaos/client.ts'
import type { Random } from '../chaos/random.ts'
import type { TestCluster } from '../support/cluster.ts'
import { GrpcClient } from '../support/grpc-client.ts'
import { rpcOf, sendOverGrpc } from '../support/s3-over-grpc.ts'

export class Clients {
  readonly #cluster: TestCluster
  readonly #random: Random
  readonly #found: (finding: string) => void
  readonly #token: Promise<string>
  readonly #grpc: GrpcClient[]
  readonly #grpcCounts = new Map<string, number>()
  /** The node that was killed last, and when all nodes saw it again. */
  #outage = { node: -1, endedMs: -Infinity }

  constructor(cluster: TestCluster, random: Random, found: (finding: string) => void) {
    const { accessKeyId: accessKey, secretAccessKey: secretKey } = cluster.first.credentials
    this.#cluster = cluster
    this.#random = random
    this.#found = found
    this.#token = makeBearerToken({ accessKey, secretKey }, { seconds: MAX_BEARER_TOKEN_SECONDS })
    this.#grpc = cluster.nodes.map((_, i) => this.#connect(i))
  }

  /** How often each call had each outcome. */
  get grpcCounts(): [string, number][] {
    return [...this.#grpcCounts].sort(([a], [b]) => a.localeCompare(b))
  }

  async send(call: Call): Promise<Answer> {
    const token = await this.#token
    const away = this.#outage.endedMs === Infinity ? this.#outage.node : -1
    const node = this.#random.pick([...this.#grpc.keys()].filter((i) => i !== away))
    const rpc = this.#random.chance(0.5) ? rpcOf(call) : undefined
    const answer = await (rpc === undefined
      ? ask(this.#cluster.node(node), call)
      : askGrpc(this.#grpc[node]!.withToken(token), call))
    if (rpc !== undefined) {
      const outcome = `gRPC ${rpc} ${answer.whole ? answer.code || 'done' : 'unanswered'}`
      this.#grpcCounts.set(outcome, (this.#grpcCounts.get(outcome) ?? 0) + 1)
    }
    const { status, whole, failure, body, beganMs } = answer
    const isExcused = beganMs < this.#outage.endedMs && (whole ? status === 503 : node === this.#outage.node)
    if ((status >= 500 || !whole) && !isExcused)
      this.#found(`${rpc ?? call.method} ${call.path}: ${status} ${failure} ${body.toString().slice(0, 300)}`)
    return answer
  }

  kill(node: number): Promise<void> {
    this.#outage = { node, endedMs: Infinity }
    return this.#cluster.node(node).kill()
  }

  async restart(node: number, timeoutMs: number): Promise<void> {
    this.#cluster.node(node).launch()
    await this.#cluster.node(node).untilReady(timeoutMs)
    await this.#cluster.untilWhole(this.#cluster.nodes, timeoutMs)
    // The old client would wait for its back-off.
    this.#grpc[node]!.close()
    this.#grpc[node] = this.#connect(node)
    this.#outage = { node, endedMs: performance.now() }
  }

  close(): void {
    for (const client of this.#grpc) client.close()
  }

  #connect(node: number): GrpcClient {
    return new GrpcClient(this.#cluster.node(node).env['GRPC_BIND_ADDR']!)
  }
}

async function askGrpc(client: GrpcClient, call: Call): Promise<Answer> {
  const beganMs = performance.now()
  const answer = await sendOverGrpc(client, call)
  const endedMs = performance.now()
  const times = { beganMs, headMs: endedMs, endedMs }
  return answer.status === 500 && answer.code === ''
    ? { ...answer, ...times, status: 0, whole: false, failure: 'no answer from the gateway' }
    : { ...answer, ...times, whole: true, failure: '' }
}
