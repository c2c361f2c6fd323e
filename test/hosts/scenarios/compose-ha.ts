/**
 * docker/docker-compose.ha.yml as it is, on three hosts: the primary database is killed, another one is promoted, and
 * no object is lost.
 */
import assert from 'node:assert/strict'
import { until } from '../../support/until.ts'
import { type AnvilNode, untilReady } from '../anvil-node.ts'
import { redundantNode, variables } from '../deployment.ts'
import { DockerEngine, lacksCompose } from '../docker-engine.ts'
import { type Host, joinHost } from '../network.ts'
import { StoredObjects } from '../objects.ts'
import { untilPrimary } from '../patroni.ts'
import type { Scenario } from '../steps.ts'
import { composed } from './compose.ts'

/** Nine containers start at the same time. */
const PATIENCE_MS = 300_000

export const composeHa: Scenario = {
  title: 'docker compose: three hosts with Patroni',
  lacks: lacksCompose,
  async play(stage) {
    const { step, note, after, owner } = stage
    const hosts: Host[] = []
    for (let number = 2; number <= 4; number++) {
      const host = await joinHost(owner, number)
      after(() => host.namespace.remove())
      hosts.push(host)
    }
    const addresses = { HOST_A: hosts[0]!.address, HOST_B: hosts[1]!.address, HOST_C: hosts[2]!.address }
    const engines = await Promise.all(hosts.map((host) => DockerEngine.start(stage, host)))
    const compose = (on: number, ...args: string[]): Promise<string> =>
      engines[on]!.compose('docker-compose.ha.yml', { ...variables, ...addresses, HOST: hosts[on]!.address }, ...args)
    const everywhere = (...args: string[]): Promise<unknown> => Promise.all(hosts.map((_, on) => compose(on, ...args)))
    after(() => everywhere('down', '--volumes'))
    const servers = hosts.map((host) => composed(stage, host, 'postgres'))
    const nodes: readonly AnvilNode[] = hosts.map((host) => composed(stage, host, 'anvil'))
    const [first, second] = nodes as [AnvilNode, AnvilNode, AnvilNode]
    const url = redundantNode(hosts[0]!, 1, addresses).env['REGIONAL_DATABASE_URL']!

    await step('`docker compose up` on each: three Postgres servers elect a primary', async () => {
      await everywhere('up', '--detach', '--no-build')
      note(`it is ${await untilPrimary(url, servers)}`)
    })
    const objects = new StoredObjects('redundant')
    await step('a node on each host serves the objects of the others', async () => {
      await Promise.all(nodes.map((node) => untilReady(node, PATIENCE_MS)))
      await objects.makeBucket(first)
      await objects.put(first, 'before')
      for (const node of nodes) await objects.check(node)
    })
    const old = await untilPrimary(url, servers)
    const killed = hosts.findIndex(({ address }) => address === old)
    await step(
      'the container of the primary is killed, another server is promoted, and objects are written again',
      async () => {
        const began = performance.now()
        await servers[killed]!.kill()
        await until('an object is written', () => objects.offer(second, 'after', 200_000), {
          timeoutMs: PATIENCE_MS,
          detail: () => second.log(),
        })
        note(
          `${((performance.now() - began) / 1000).toFixed(1)} s later, an object is written; the primary is ${await untilPrimary(url, servers)}`,
        )
        assert.notEqual(await untilPrimary(url, servers), old)
        for (const node of nodes) await objects.check(node)
      },
    )
    await step('started again, the old primary is a standby', async () => {
      await compose(killed, 'up', '--detach', '--no-build')
      const list = async (): Promise<string> =>
        (await servers[killed]!.exec('patronictl', '-c', '/anvil/patroni.yml', 'list')).stdout
      await until(
        'all three servers run',
        async () =>
          ((await list()).match(/ Leader +\| running | (?:Sync Standby|Replica) +\| streaming /g) ?? []).length === 3,
        { timeoutMs: PATIENCE_MS, detail: list },
      )
      note(await list())
    })
  },
}
