/**
 * The host with the database is destroyed, or cut off, at a random moment, in every second round together with another
 * host. Failovers are off, and one command brings the cluster back. Clients record histories all the time, also through the host that is cut
 * off, and the model checks them. ANVIL_ROUNDS sets the number of rounds.
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { Random } from '../../chaos/random.ts'
import { blockWith } from '../../support/console/pages.ts'
import { until } from '../../support/until.ts'
import { anvil, type AnvilNode, untilReady } from '../anvil-node.ts'
import { Clients, send } from '../history-clients.ts'
import { cut, heal } from '../partition.ts'
import { follow } from '../reader.ts'
import { type SetUp, Site, statusOf } from '../site.ts'
import type { Scenario } from '../steps.ts'
import type { Runtime } from './runtime.ts'

export type Fate = 'destroyed' | 'cut off'

const ROUNDS = Number(process.env['ANVIL_ROUNDS'] ?? 20)
/** From the loss until S3 works on all hosts that are left. */
const BACK_MS = 120_000
const WHOLE = /Every write, delete and change that was acknowledged is there/
const PROBE = '/model-plain/probe'

export const lostHost = (runtime: Runtime, setUp: SetUp, fate: Fate): Scenario => ({
  title: `A lost database: its host is ${fate}, ${setUp} (${runtime.name})`,
  async play(stage) {
    const site = await Site.made(stage, runtime, { env: { ANVIL_STANDBYS: '0' } })
    const seed = Date.now() % 1_000_000
    const random = new Random(seed)
    let clients: Clients | null = null
    let slowestMs = 0
    stage.note(`seed ${seed}`)
    for (let round = 1; round <= ROUNDS; round++) {
      const lostHosts = round % 2 === 0 ? 2 : 1
      const restartsAll = round % 5 === 0 || round % 5 === 3
      const name = `round ${round}: ${lostHosts} of four${restartsAll ? ', and the others restart' : ''}`
      const figures = await stage.step(name, async () => {
        // After a restore, the tutorial's cluster runs on an embedded Postgres. So each of its rounds begins anew.
        if (clients === null) {
          await site.start(setUp)
          clients = await Clients.started(site, random)
        }
        await site.untilMayLose(lostHosts)
        await sleep(random.between(0, 4000))
        const { backMs, said } = await lose({
          site,
          clients,
          random,
          fate,
          lostHosts,
          restartsAll,
          isKept: setUp === 'token',
        })
        slowestMs = Math.max(slowestMs, backMs)
        const checked = await clients.check(setUp === 'tutorial' || round === ROUNDS)
        if (setUp === 'tutorial') {
          clients = null
          await site.clear()
        }
        return `S3 was back after ${(backMs / 1000).toFixed(0)} s, ${said}; ${checked} histories are right`
      })
      stage.note(figures)
    }
    await stage.step('S3 was back within two minutes in every round', async () => assert.ok(slowestMs < BACK_MS))
  },
})

interface Loss {
  site: Site
  clients: Clients
  random: Random
  fate: Fate
  lostHosts: number
  restartsAll: boolean
  /** Whether the cluster is used for the next round. */
  isKept: boolean
}

async function lose({
  site,
  clients,
  random,
  fate,
  lostHosts,
  restartsAll,
  isKept,
}: Loss): Promise<{ backMs: number; said: string }> {
  const a = site.withDatabase
  const others = site.nodes.filter((node) => node !== a)
  const second = lostHosts === 2 ? [random.pick(others)] : []
  const left = others.filter((node) => !second.includes(node))
  const sides = [[a.host], others.map(({ host }) => host)] as const
  const off = fate === 'destroyed' ? [a, ...second] : second
  const ids = await Promise.all(off.map(async (node) => (await statusOf(node)).nodeId))

  const lostMs = performance.now()
  await Promise.all([fate === 'cut off' ? cut(sides) : null, ...off.map((node) => site.powerOff(node))])
  clients.avoided = off
  if (fate === 'destroyed') for (const node of off) await site.wipe(node)
  if (restartsAll) await restart(site, left)
  const restorer = (site.withDatabase = random.pick(left))
  const said = await restore(site, restorer, lostHosts)
  for (const node of left) await untilWritable(site, node)
  const backMs = performance.now() - lostMs

  if (fate === 'cut off') {
    for (const call of [{ method: 'GET' }, { method: 'PUT', body: Buffer.from('stale') }])
      assert.equal(
        (await send(a, { path: PROBE, ...call })).status,
        503,
        `${call.method} through the host that is cut off`,
      )
    await sleep(random.between(0, 5000))
    await Promise.all([heal(sides), ...off.map((node) => site.powerOn(node))])
    for (const node of [a, ...off]) await untilWritable(site, node)
  }
  if (lostHosts === 2) await anvil(restorer, 'admin', 'removal', 'confirm')
  if (fate === 'destroyed' && isKept) {
    for (const { host } of off) await site.join(host)
    for (const id of ids) await anvil(restorer, 'admin', 'node', 'remove', id)
  }
  clients.avoided = []
  return { backMs, said: WHOLE.test(said) ? 'proven whole' : 'whole until the loss' }
}

async function restart(site: Site, nodes: readonly AnvilNode[]): Promise<void> {
  for (const node of nodes) await site.powerOff(node)
  for (const node of nodes) await site.powerOn(node)
  for (const node of nodes)
    await until(
      `${node.name} waits`,
      async () => /this node waits/.test((await node.anvil('cluster', 'status')).stderr),
      {
        timeoutMs: BACK_MS,
        detail: () => site.logs(),
      },
    )
}

async function restore(site: Site, node: AnvilNode, lostHosts: number): Promise<string> {
  let outcome = await follow(node, blockWith('docs/operate/losses.md', 'restore  '))
  if (lostHosts === 2) {
    assert.match(outcome.stderr, /may still run with the old database/)
    outcome = await follow(node, blockWith('docs/operate/losses.md', 'restore --missing'))
  }
  assert.equal(outcome.code, 0, `${outcome.stderr}${await site.logs()}`)
  assert.match(outcome.stdout, lostHosts === 2 ? /Everything until .* is there/ : WHOLE)
  assert.doesNotMatch(outcome.stdout, /cannot be read/)
  return outcome.stdout
}

async function untilWritable(site: Site, node: AnvilNode): Promise<void> {
  await untilReady(node)
  const put = { method: 'PUT', path: PROBE, body: Buffer.alloc(200_000) }
  await until(`${node.name} takes a write`, async () => (await send(node, put)).status === 200, {
    timeoutMs: BACK_MS,
    detail: () => site.logs(),
  })
}
