/**
 * The compose files, with the commands of docs/install/cluster-tutorial.md: `docker compose` speaks to Podman, which
 * serves Docker's API on each host.
 */
import assert from 'node:assert/strict'
import { AnvilContainer } from '../anvil-container.ts'
import { untilReady } from '../anvil-node.ts'
import { variables } from '../deployment.ts'
import { DockerEngine, lacksCompose } from '../docker-engine.ts'
import { type Host, HOST_A, hostA, joinHost } from '../network.ts'
import { StoredObjects } from '../objects.ts'
import type { Scenario, Stage } from '../steps.ts'
import { blockWith } from '../../support/console/pages.ts'
import { until } from '../../support/until.ts'
import { acceptOnlyAnvil } from './one-host.ts'

const JOIN_MS = 30_000

export const compose: Scenario = {
  title: 'docker compose: the compose files as they are',
  lacks: lacksCompose,
  async play(stage) {
    const { step, after, owner } = stage
    const a = hostA(owner)
    const first = await DockerEngine.start(stage, a)
    const up = (): Promise<string> =>
      first.play(blockWith('docs/install/cluster-tutorial.md', 'docker-compose.yml up'), { ...variables, HOST_A })
    after(() => first.compose('docker-compose.yml', { ...variables, HOST_A }, 'down', '--volumes'))
    await step('on host A, `docker compose up` starts both databases, and then anvil1', up)
    await step('the databases accept only the role of Anvil, which is no superuser, and only with TLS', () =>
      acceptOnlyAnvil(a),
    )
    const anvil1 = composed(stage, a, 'anvil1')
    await step('anvil1 is ready', () => untilReady(anvil1))
    const objects = new StoredObjects('composed')
    await step('objects of every size class are put and read back', async () => {
      await objects.makeBucket(anvil1)
      await objects.put(anvil1, 'first')
      await objects.check(anvil1)
    })
    await step('the console answers on the host itself, and nobody else reaches it', async () => {
      assert.equal((await fetch('http://127.0.0.1:9001/')).status, 200)
      await assert.rejects(fetch(`http://${HOST_A}:9001/`))
    })

    const b = await joinHost(owner, 2)
    after(() => b.namespace.remove())
    const status = (): Promise<string> =>
      first.play(blockWith('docs/install/cluster-tutorial.md', 'anvil cluster status'), { ...variables, HOST_A })
    const second = await DockerEngine.start(stage, b)
    const settings = { ...variables, HOST_A, HOST_B: b.address }
    after(() => second.compose('docker-compose.node.yml', settings, 'down', '--volumes'))
    await step('on host B, docker-compose.node.yml starts anvil2, which joins', async () => {
      await second.play(blockWith('docs/install/cluster-tutorial.md', 'docker-compose.node.yml up'), settings)
      const anvil2 = composed(stage, b, 'anvil2')
      await untilReady(anvil2)
      await until('both are members', async () => ((await status()).match(/ alive /g) ?? []).length === 2, {
        timeoutMs: JOIN_MS,
      })
      await objects.put(anvil2, 'second')
      await objects.check(anvil1)
      await objects.check(anvil2)
    })
    await step('both databases are mirrored, and allowing that once more does no harm', async () => {
      await first.play(blockWith('docs/operate/postgres.md', 'mirror.sql'), { ...variables, HOST_A })
      await until('host A may be lost', async () => /both: mirrored on 2 hosts; any 1 host/.test(await status()), {
        timeoutMs: 4 * JOIN_MS,
        everyMs: 1000,
        detail: status,
      })
    })
    await step('killed, removed and started again, host A has all data', async () => {
      await first.compose('docker-compose.yml', { ...variables, HOST_A }, 'kill')
      await first.compose('docker-compose.yml', { ...variables, HOST_A }, 'down')
      await up()
      await untilReady(anvil1)
      await objects.check(anvil1)
    })
  },
}

/** A container that `docker compose` has made. */
export const composed = ({ owner }: Stage, host: Host, service: string): AnvilContainer =>
  new AnvilContainer(
    { name: `${host.label}-${service}-1`, host, namespace: host.namespace, args: [], env: { REGION: 'europe-west-1' } },
    owner,
  )
