/** The load of histories against three nodes, to which nothing is done. So every request must get its answer. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { NamedFinding } from '../../src/main/metadata/contract.ts'
import { ask } from '../chaos/client.ts'
import { Random } from '../chaos/random.ts'
import { TestCluster } from '../support/cluster.ts'
import { HistoryLoad, SHORT_DAYS } from './load.ts'

export interface Outcome {
  findings: string[]
  rounds: number
  counts: Map<string, number>
}

export async function runHistories(seed: number, seconds: number): Promise<Outcome> {
  const cluster = await TestCluster.started({ nodes: 3, env: SHORT_DAYS })
  try {
    const findings: string[] = []
    const random = new Random(seed)
    const load = new HistoryLoad({
      seed,
      lanes: 4,
      pauseMs: 0,
      found: (violation) => findings.push(violation),
      async send(_, call) {
        const answer = await ask(random.pick(cluster.nodes), call)
        if (answer.status >= 500 || !answer.whole)
          findings.push(
            `${call.method} ${call.path}: ${answer.status} ${answer.failure} ${answer.body.toString().slice(0, 300)}`,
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
    return { findings, rounds: load.rounds.length, counts: load.counts() }
  } finally {
    await cluster.dispose()
  }
}
