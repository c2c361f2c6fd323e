/**
 * The load of histories against three nodes, to which nothing is done. So every request must get its answer. Of the
 * requests that gRPC has a call for, half go through gRPC. So both protocols meet on the same keys.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { NamedFinding } from '../../src/main/metadata/contract.ts'
import { makeBearerToken } from '../../src/main/s3/bearer-token.ts'
import { MAX_BEARER_TOKEN_SECONDS } from '../../src/shared/limits.ts'
import { type Answer, ask, type Call } from '../chaos/client.ts'
import { Random } from '../chaos/random.ts'
import { TestCluster } from '../support/cluster.ts'
import { GrpcClient } from '../support/grpc-client.ts'
import { rpcOf, sendOverGrpc } from '../support/s3-over-grpc.ts'
import { HistoryLoad, SHORT_DAYS } from './load.ts'

export interface Outcome {
  findings: string[]
  rounds: number
  counts: Map<string, number>
}

export async function runHistories(seed: number, seconds: number): Promise<Outcome> {
  const cluster = await TestCluster.started({ nodes: 3, env: SHORT_DAYS })
  const clients = cluster.nodes.map((node) => new GrpcClient(node.env['GRPC_BIND_ADDR']!))
  try {
    const { accessKeyId: accessKey, secretAccessKey: secretKey } = cluster.first.credentials
    const token = await makeBearerToken({ accessKey, secretKey }, { seconds: MAX_BEARER_TOKEN_SECONDS })
    const grpcCounts = new Map<string, number>()
    const findings: string[] = []
    const random = new Random(seed)
    const load = new HistoryLoad({
      seed,
      lanes: 4,
      pauseMs: 0,
      looks: true,
      found: (violation) => findings.push(violation),
      async send(_, call) {
        const rpc = random.chance(0.5) ? rpcOf(call) : undefined
        const answer = await (rpc === undefined
          ? ask(random.pick(cluster.nodes), call)
          : askGrpc(random.pick(clients).withToken(token), call))
        if (rpc !== undefined) {
          const outcome = `gRPC ${rpc} ${answer.code || 'done'}`
          grpcCounts.set(outcome, (grpcCounts.get(outcome) ?? 0) + 1)
        }
        if (answer.status >= 500 || !answer.whole)
          findings.push(
            `${rpc ?? call.method} ${call.path}: ${answer.status} ${answer.failure} ${answer.body.toString().slice(0, 300)}`,
          )
        return answer
      },
    })
    await load.start()
    await sleep(seconds * 1000)
    await load.stop()
    await load.readAgain()
    const { stdout } = await cluster.first.anvil('admin', 'fsck', '--json')
    // A write that loses a race leaves its shards to the collection of orphans, which comes an hour later.
    const found = (JSON.parse(stdout) as { findings: NamedFinding[] }).findings.filter(({ kind }) => kind !== 'orphan')
    findings.push(...found.map(({ key, text }) => `fsck: ${key} ${text}`))
    const counts = new Map([...load.counts(), ...[...grpcCounts].sort(([a], [b]) => a.localeCompare(b))])
    return { findings, rounds: load.rounds.length, counts }
  } finally {
    for (const client of clients) client.close()
    await cluster.dispose()
  }
}

async function askGrpc(client: GrpcClient, call: Call): Promise<Answer> {
  const beganMs = performance.now()
  const answer = await sendOverGrpc(client, call)
  const endedMs = performance.now()
  return { ...answer, whole: true, failure: '', beganMs, headMs: endedMs, endedMs }
}
