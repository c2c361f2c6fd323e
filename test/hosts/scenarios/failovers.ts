/**
 * The host with the database fails in each way, and nobody runs a command. Clients record histories all the time, also
 * through a host that is cut off, and the model checks them. ANVIL_ROUNDS sets the number of rounds, and ANVIL_MINUTES
 * the time of the flapping links.
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { Random } from '../../chaos/random.ts'
import { until } from '../../support/until.ts'
import { anvil, type AnvilNode, untilReady } from '../anvil-node.ts'
import { ClientLoad } from '../client-load.ts'
import { Clients, send } from '../history-clients.ts'
import { cut, deafen, heal, undeafen } from '../partition.ts'
import { Site } from '../site.ts'
import type { Scenario, Stage } from '../steps.ts'
import type { Runtime } from './runtime.ts'

const ROUNDS = Number(process.env['ANVIL_ROUNDS'] ?? 50)
const MINUTES = Number(process.env['ANVIL_MINUTES'] ?? 60)
const PAUSE_MS = 10_000
const PATIENCE_MS = 120_000
const FEW_FAILOVERS = 5
const SOME = 10
const PROBE = '/model-plain/probe'

interface Fault {
  name: string
  /** Whether the node still answers its clients. */
  isReachable?: true
  begin(site: Site, node: AnvilNode): Promise<void>
  end(site: Site, node: AnvilNode): Promise<void>
}

const sides = (site: Site, { host }: AnvilNode) => [[host], site.hosts.filter((other) => other !== host)] as const
const reversed = (site: Site, node: AnvilNode) => [sides(site, node)[1], sides(site, node)[0]] as const

const POWER: Fault = {
  name: 'loses power',
  begin: (site, node) => site.powerOff(node),
  end: (site, node) => site.powerOn(node),
}
const FAULTS: Fault[] = [
  POWER,
  {
    name: 'is killed',
    async begin(_, node) {
      await node.host.namespace.kill()
      await until(`${node.name} has ended`, async () => !(await node.running()))
    },
    end: (_, node) => node.launch(),
  },
  {
    name: 'is frozen',
    begin: (_, { host }) => host.namespace.signal('SIGSTOP'),
    end: (_, { host }) => host.namespace.signal('SIGCONT'),
  },
  {
    name: 'is cut off',
    isReachable: true,
    begin: (site, node) => cut(sides(site, node)),
    end: (site, node) => heal(sides(site, node)),
  },
  {
    name: 'hears nothing',
    isReachable: true,
    begin: (site, node) => deafen(sides(site, node)),
    end: (site, node) => undeafen(sides(site, node)),
  },
  {
    name: 'is not heard',
    isReachable: true,
    begin: (site, node) => deafen(reversed(site, node)),
    end: (site, node) => undeafen(reversed(site, node)),
  },
]

class Trial {
  readonly site: Site
  readonly random: Random
  readonly load: ClientLoad
  clients!: Clients
  readonly #faults = new Map<AnvilNode, Fault>()

  private constructor(site: Site, random: Random, load: ClientLoad) {
    ;[this.site, this.random, this.load] = [site, random, load]
  }

  static async started(
    stage: Stage,
    runtime: Runtime,
    count: number,
    load: ClientLoad,
    lanes?: number,
  ): Promise<Trial> {
    const seed = Date.now() % 1_000_000
    const trial = new Trial(await Site.made(stage, runtime, { count }), new Random(seed), load)
    stage.note(`seed ${seed}`)
    await stage.step(`${count} hosts can fail over, and clients work`, async () => {
      await trial.site.start('token')
      for (const node of trial.site.nodes) load.use(node)
      await trial.site.untilMayFailOver(trial.site.nodes[0]!)
      trial.clients = await Clients.started(trial.site, trial.random)
      await load.start(lanes)
    })
    return trial
  }

  get healthy(): AnvilNode[] {
    return this.site.nodes.filter((node) => !this.#faults.has(node))
  }

  async fail(nodes: readonly AnvilNode[], fault: Fault): Promise<void> {
    for (const node of nodes) this.#faults.set(node, fault)
    await Promise.all(nodes.map((node) => this.load.release(node)))
    this.clients.avoided = [...this.#faults].filter(([, one]) => one.isReachable !== true).map(([node]) => node)
    await Promise.all(nodes.map((node) => fault.begin(this.site, node)))
  }

  async mend(): Promise<void> {
    for (const [node, fault] of this.#faults) await fault.end(this.site, node)
    for (const node of this.site.nodes) await untilReady(node)
    for (const node of this.#faults.keys()) {
      await this.#eventually(`${node.name} takes a write`, () => this.takesWrite(node))
      this.load.use(node)
    }
    this.#faults.clear()
    this.clients.avoided = []
  }

  async takesWrite(node: AnvilNode): Promise<boolean> {
    return (await send(node, { method: 'PUT', path: PROBE, body: Buffer.alloc(100) })).status === 200
  }

  async goesOn(): Promise<void> {
    const { load } = this
    const before = load.acknowledged
    await this.#eventually(`${SOME} more objects are written`, () => load.acknowledged > before + SOME)
    await load.answered()
    assert.deepEqual(load.failures, [], await this.site.logs())
  }

  async failovers(): Promise<number> {
    return (await anvil(this.healthy[0]!, 'cluster', 'events')).split('has taken the database over').length - 1
  }

  async #eventually(what: string, holds: () => unknown): Promise<void> {
    await until(what, holds, { timeoutMs: PATIENCE_MS, detail: () => this.site.logs() })
  }
}

export const failovers = (runtime: Runtime, count: 3 | 5): Scenario => ({
  title: `Failovers on ${count} hosts: the host with the database dies, freezes or is cut off (${runtime.name})`,
  async play(stage) {
    const trial = await Trial.started(stage, runtime, count, new ClientLoad('failovers', 100))
    const { site, random, load, clients } = trial
    let slowestMs = 0
    const loseOne = async (fault: Fault): Promise<string> => {
      await site.untilMayFailOver(trial.healthy[0]!)
      await load.answered()
      load.slowestMs = load.refused = 0
      const host = site.withDatabase
      await trial.fail([host], fault)
      await trial.goesOn()
      // An SDK tries a request three times.
      assert.ok(load.refused === 0 || load.slowestMs >= PAUSE_MS, `requests were refused\n${await site.logs()}`)
      if (fault.isReachable === true) assert.equal(await trial.takesWrite(host), false)
      slowestMs = Math.max(slowestMs, load.slowestMs)
      return `the host ${fault.name}: ${(load.slowestMs / 1000).toFixed(1)} s`
    }
    for (let round = 1; round <= ROUNDS; round++) {
      const outcome = await stage.step(`round ${round}`, async () => {
        await site.untilMayFailOver(trial.healthy[0]!)
        // Objects must be on enough hosts, or a request would fail for the lack of shards.
        if (count === 5 && round % 5 >= 3) await site.untilMayLose(2)
        await sleep(random.between(0, 2000))
        const said =
          count === 5 && round % 5 === 4 ? [await loseTwo(trial)] : [await loseOne(FAULTS[round % FAULTS.length]!)]
        if (count === 5 && round % 5 === 3) said.push(await loseOne(POWER))
        await trial.mend()
        return `${said.join('; then ')}; ${await clients.check(round === ROUNDS)} histories are right`
      })
      stage.note(outcome)
    }
    await stage.step('everything that was acknowledged is there', () => load.stopAndCheck())
    await stage.step('no failover needs a confirmation', async () =>
      assert.doesNotMatch(await anvil(site.nodes[0]!, 'cluster', 'status'), /removal confirm/),
    )
    stage.note(`the slowest request took ${(slowestMs / 1000).toFixed(1)} s`)
    await stage.step('no request has waited for ten seconds', async () => assert.ok(slowestMs < PAUSE_MS))
  },
})

async function loseTwo(trial: Trial): Promise<string> {
  const { site, random } = trial
  const host = site.withDatabase
  await trial.fail([host, random.pick(site.nodes.filter((node) => node !== host))], POWER)
  await sleep(PAUSE_MS)
  const node = trial.healthy[0]!
  if (await trial.takesWrite(node)) return 'two hosts at once: S3 goes on'
  const { stdout, stderr } = await node.anvil('cluster', 'status')
  assert.match(stdout + stderr, /anvil admin metadata restore/)
  return 'two hosts at once: the status names the command'
}

export const flapping = (runtime: Runtime): Scenario => ({
  title: `Overload and flapping links, without a dead host (${runtime.name})`,
  async play(stage) {
    const trial = await Trial.started(stage, runtime, 3, new ClientLoad('flapping', 0), 64)
    const { site, random, load, clients } = trial
    await stage.step(`for ${MINUTES} minutes, links fail for up to three seconds`, async () => {
      for (const endMs = performance.now() + MINUTES * 60_000; performance.now() < endMs;) {
        const [one, ...others] = random.some(site.hosts, site.hosts.length)
        const link = [[one!], others.slice(0, random.between(1, 2))] as const
        await cut(link)
        await sleep(random.between(100, 3000))
        await heal(link)
        await sleep(random.between(500, 5000))
      }
      await trial.goesOn()
    })
    await stage.step('everything that was acknowledged is there', async () => {
      await load.stopAndCheck()
      await clients.check(true)
    })
    const count = await trial.failovers()
    stage.note(`${count} failovers, ${load.acknowledged} writes, ${load.refused} requests were asked to try again`)
    await stage.step('there were few failovers', async () => assert.ok(count <= FEW_FAILOVERS))
  },
})
