/** Clients that record histories through the nodes of a site, and let the model check them. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Answer, ask, type Call } from '../chaos/client.ts'
import type { Random } from '../chaos/random.ts'
import { HistoryLoad } from '../histories/load.ts'
import { type AnvilNode, CREDENTIALS, S3_PORT } from './anvil-node.ts'
import type { Site } from './site.ts'

export const send = ({ host }: AnvilNode, call: Call): Promise<Answer> =>
  ask({ host, port: S3_PORT, credentials: CREDENTIALS }, call)

export class Clients {
  /** Nodes whose hosts are off. A request to one of them would only wait. */
  avoided: readonly AnvilNode[] = []
  readonly #site: Site
  readonly #load: HistoryLoad
  readonly #findings: string[] = []
  readonly #checked: HistoryLoad['rounds'] = []

  private constructor(site: Site, random: Random) {
    this.#site = site
    this.#load = new HistoryLoad({
      seed: random.between(1, 1_000_000),
      lanes: 3,
      pauseMs: 500,
      found: (violation) => this.#findings.push(violation),
      send: async (_, call) => {
        const answer = await send(random.pick(site.nodes.filter((node) => !this.avoided.includes(node))), call)
        if (answer.status === 500) this.#findings.push(`${call.method} ${call.path}: ${answer.body.toString()}`)
        if (answer.status === 0 || answer.status === 503) await sleep(200)
        return answer
      },
    })
  }

  static async started(site: Site, random: Random): Promise<Clients> {
    const clients = new Clients(site, random)
    await clients.#load.start()
    return clients
  }

  /** Reads again what the histories since the last check have left, and in the end what all have. Returns their number. */
  async check(isEnd: boolean): Promise<number> {
    const load = this.#load
    if (isEnd) {
      await load.stop()
      load.rounds.push(...this.#checked)
    }
    await load.readAgain()
    assert.equal(this.#findings.length, 0, `${this.#findings.join('\n\n')}\n${await this.#site.logs()}`)
    const checked = load.rounds.splice(0)
    this.#checked.push(...checked)
    return checked.length
  }
}
