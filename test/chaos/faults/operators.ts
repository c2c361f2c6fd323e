/**
 * What operators do while clients write: they drain, even out, replace and move hosts. Each fault checks what Anvil
 * promised.
 */
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { ClusterStatus__Output } from '../../../src/main/grpc/generated/anvil/v1/ClusterStatus.ts'
import { drivesOf } from '../../../src/main/admin/region.ts'
import { chooseErasureCode } from '../../../src/main/placement/erasure-code.ts'
import { status } from '../../support/status.ts'
import type { NodeProcess } from '../../support/node-process.ts'
import { until } from '../../support/until.ts'
import type { Random } from '../random.ts'
import type { Stage } from '../stage.ts'
import { swapDisk } from './drives.ts'
import { type Fault, freeNodes } from './fault.ts'
import { REGIONAL } from './postgres.ts'

const PATIENCE_MS = 240_000
const RATES = ['100kB/s', '1MB/s', '5MB/s', 'unlimited']
const ZONES = ['', 'a', 'b', 'c']
/** Looks at a drive that may be removed: nothing may need it again. */
const LOOKS = 4
/** Rebalancing moves at most 1.1 times the least, and each node may finish the shard that it had begun. */
const MOST_MOVED = 1.1
const BEGUN_BYTES = 16 * 1024 * 1024

const drain: Fault = {
  name: 'drain',
  changesCluster: true,
  weight: 4,
  draw(stage, random) {
    const nodes = random.some(freeNodes(stage, random, 2) ?? [], 2)
    const kind = random.pick(['drive', 'node'] as const)
    const cancelMs = random.chance(0.3) ? random.between(500, 15_000) : null
    const disturbance = drawDisturbance(random)
    const [i, other] = nodes
    if (i === undefined || other === undefined || stage.taken.has(REGIONAL)) return null
    return {
      text: `${kind === 'drive' ? `the drive of node ${i}` : `node ${i}`} is drained${cancelMs === null ? ' and replaced' : `, which is cancelled after ${cancelMs} ms`}${disturbanceText(disturbance, other)}`,
      nodes: [i, other, REGIONAL],
      survivable: true,
      async play() {
        const node = stage.node(i)
        const { driveId, nodeId } = await identityOf(stage, i)
        const target = kind === 'drive' ? ['drive', driveId] : ['node', nodeId]
        const { code, stderr } = await beginDrain(node, target)
        if (code !== 0 && stderr.includes('cannot be drained')) return stderr.trim()
        if (code !== 0) throw new Error(stderr)
        if (cancelMs !== null) {
          await all(
            disturb(stage, i, other, disturbance),
            stage.sleep(cancelMs).then(() => node.admin('drain', ...target, '--cancel')),
          )
          return void (await untilUsed(stage, i))
        }
        const beganMs = performance.now()
        await all(disturb(stage, i, other, disturbance), untilEmpty(stage, driveId))
        const emptyMs = Math.round(performance.now() - beganMs)
        for (let look = 0; look < LOOKS; look++) {
          await assertUnneeded(stage, driveId)
          await stage.sleep(500)
        }
        if (kind === 'drive') await swapDisk(stage, i)
        else {
          await stage.stop(i)
          await node.admin('node', 'remove', nodeId)
          await startNewHost(stage, i, other)
        }
        await assertUnneeded(stage, driveId)
        await untilUsed(stage, i)
        return `empty after ${emptyMs} ms; ${await stage.readBack(random)}`
      },
    }
  },
}

const rebalancing: Fault = {
  name: 'rebalancing',
  changesCluster: true,
  weight: 2,
  draw(stage, random) {
    const nodes = random.some(freeNodes(stage, random, 2) ?? [], 2)
    const drainedMs = random.between(3000, 20_000)
    const cancelMs = random.chance(0.3) ? random.between(500, 10_000) : null
    const disturbance = drawDisturbance(random)
    const [i, other] = nodes
    if (i === undefined || other === undefined || stage.taken.has(REGIONAL)) return null
    return {
      text: `drives are evened out after node ${i} was drained for ${drainedMs} ms${cancelMs === null ? '' : `, which is cancelled after ${cancelMs} ms`}${disturbanceText(disturbance, other)}`,
      nodes: [i, other, REGIONAL],
      survivable: true,
      async play() {
        const node = stage.node(i)
        const { driveId } = await identityOf(stage, i)
        // It may be refused while others are away.
        await beginDrain(node, ['drive', driveId])
        await stage.sleep(drainedMs)
        await node.admin('drain', 'drive', driveId, '--cancel')
        await untilUsed(stage, i)
        const said = await node.admin('rebalance', '--no-wait')
        if (cancelMs !== null) {
          await all(
            disturb(stage, i, other, disturbance),
            stage.sleep(cancelMs).then(() => node.admin('rebalance', '--cancel')),
          )
          return said.trim()
        }
        await all(
          disturb(stage, i, other, disturbance),
          until(
            'the drives are evened out',
            async () => {
              await stage.hurry()
              return (await stage.count('data_moves WHERE rebalances')) === 0
            },
            {
              timeoutMs: PATIENCE_MS,
              everyMs: 1000,
              detail: async () => JSON.stringify(await stage.sql('SELECT * FROM data_moves')),
            },
          ),
        )
        const [moves] = await stage.sql<{ least: number; moved: number }>(
          'SELECT least_bytes::float8 AS least, moved_bytes::float8 AS moved FROM data_moves',
        )
        const { least, moved } = moves ?? { least: 0, moved: 0 }
        if (moved > least * MOST_MOVED + BEGUN_BYTES * stage.all.length)
          stage.findings.add('rebalancing moved too much', `${moved} bytes, and ${least} would have been enough`)
        return `${said.trim()}; ${Math.round(moved / 1e6)} MB moved`
      },
    }
  },
}

/** State, keys and drive are gone. The new host has the address of the old one, and another identity. */
const hostLost: Fault = {
  name: 'host lost',
  changesCluster: true,
  weight: 2,
  alone: true,
  draw(stage, random) {
    const nodes = random.some(freeNodes(stage, random, 2) ?? [], 2)
    const ms = random.between(0, 10_000)
    const removedFirst = random.chance(0.5)
    const [i, other] = nodes
    if (i === undefined || other === undefined) return null
    return {
      text: `host ${i} is lost for good, and removed ${removedFirst ? 'before' : 'after'} a new one takes its place after ${ms} ms`,
      nodes: [i],
      survivable: true,
      async play() {
        const { nodeId } = await identityOf(stage, i)
        await stage.kill(i)
        const remove = (): Promise<string> => stage.node(other).admin('node', 'remove', nodeId, '--force')
        await stage.verdicts.endure(0, { checks: ['node-down'], about: [i] })
        if (removedFirst) await remove()
        await stage.sleep(ms)
        await startNewHost(stage, i, other)
        if (!removedFirst) await remove()
        await stage.untilWhole(PATIENCE_MS)
        return stage.readBack(random)
      },
    }
  },
}

const zone: Fault = {
  name: 'zone',
  changesCluster: true,
  weight: 2,
  alone: true,
  draw(stage, random) {
    const nodes = freeNodes(stage, random, 1)
    if (nodes === null) return null
    const [i] = nodes as [number]
    const { env } = stage.node(i)
    const to = random.pick(ZONES.filter((name) => name !== (env['ANVIL_ZONE'] ?? '')))
    return {
      text: `node ${i} is restarted ${to === '' ? 'without a zone' : `in zone ${to}`}`,
      nodes,
      survivable: true,
      async play() {
        if (!(await stage.classes.allowZone(i, to))) return 'left out, because a class would lose its kind for good'
        await stage.stop(i)
        env['ANVIL_ZONE'] = to
        await stage.start(i)
        await stage.untilWhole(PATIENCE_MS)
        return untilSpread(stage, i)
      },
    }
  },
}

export const operatorFaults: readonly Fault[] = [drain, rebalancing, hostLost, zone]

interface Disturbance {
  rates: { rate: string; ms: number }[]
  killed: { afterMs: number; awayMs: number } | null
}

/** In the middle of the work another node is killed, or the rate of moves changes, or both, or nothing. */
const drawDisturbance = (random: Random): Disturbance => ({
  rates: random.chance(0.5)
    ? Array.from({ length: random.between(1, 3) }, () => ({ rate: random.pick(RATES), ms: random.between(500, 6000) }))
    : [],
  killed: random.chance(0.4) ? { afterMs: random.between(0, 5000), awayMs: random.between(500, 15_000) } : null,
})

const disturbanceText = ({ rates, killed }: Disturbance, other: number): string =>
  `${rates.length === 0 ? '' : `, at ${rates.map(({ rate }) => rate).join(', then ')}`}${killed === null ? '' : `, and node ${other} is killed meanwhile for ${killed.awayMs} ms`}`

async function disturb(stage: Stage, asked: number, other: number, { rates, killed }: Disturbance): Promise<void> {
  const changeRates = async (): Promise<void> => {
    if (rates.length === 0) return
    for (const { rate, ms } of rates) {
      await stage.node(asked).admin('repair', 'rate', rate)
      await stage.sleep(ms)
    }
    await stage.node(asked).admin('repair', 'rate', 'unlimited')
  }
  const killOther = async (): Promise<void> => {
    if (killed === null) return
    await stage.sleep(killed.afterMs)
    await stage.kill(other)
    await stage.sleep(killed.awayMs)
    await stage.start(other)
  }
  await all(changeRates(), killOther())
}

/** Unlike Promise.all, it leaves nothing running when one fails. */
async function all(...work: Promise<unknown>[]): Promise<void> {
  const failed = (await Promise.allSettled(work)).find((result) => result.status === 'rejected')
  if (failed !== undefined) throw failed.reason
}

/** A kind may have no drive to spare for its class. The drain is forced if that alone stands against it. */
async function beginDrain(node: NodeProcess, target: readonly string[]): ReturnType<NodeProcess['anvil']> {
  const command = ['admin', 'drain', ...target, '--no-wait']
  const outcome = await node.anvil(...command)
  return outcome.stderr.includes('the other drives could not carry') ? node.anvil(...command, '--force') : outcome
}

async function identityOf(stage: Stage, i: number): Promise<{ driveId: string; nodeId: string }> {
  const { driveId } = (await status(stage.node(i))).drives[0]!
  const [row] = await stage.sql<{ node_id: string }>('SELECT node_id FROM drives WHERE drive_id = $1', [driveId])
  return { driveId: driveId!, nodeId: row!.node_id }
}

const untilEmpty = (stage: Stage, driveId: string): Promise<unknown> =>
  until(
    'the drained drive is empty',
    async () => {
      await stage.hurry()
      return (await stage.count('drives WHERE drive_id = $1 AND drain = 3', [driveId])) === 1
    },
    {
      timeoutMs: PATIENCE_MS,
      everyMs: 1000,
      detail: async () =>
        JSON.stringify(await stage.sql('SELECT drain_left, drain_waits FROM drives WHERE drive_id = $1', [driveId])),
    },
  )

/** Its drive takes new shards, as far as it knows itself. */
const untilUsed = (stage: Stage, i: number): Promise<unknown> =>
  until(
    `the drive of node ${i} is used`,
    async () => {
      const {
        drives: [drive],
      } = await status(stage.node(i))
      return (
        drive?.state === 'online' &&
        (await stage.count('drives WHERE drive_id = $1 AND state = 0 AND drain = 0', [drive.driveId])) === 1
      )
    },
    { timeoutMs: PATIENCE_MS },
  )

/**
 * No row may need a drive that "may be removed": no group that can still get data, no move, and no blob that something
 * refers to.
 */
async function assertUnneeded(stage: Stage, driveId: string): Promise<void> {
  const groups = await stage.sql(
    `
    SELECT g.id, g.state, g.incoming_drive FROM placement_groups g
    WHERE g.incoming_drive = $1 OR ($1 = ANY (g.members) AND (g.state < 2 OR EXISTS (SELECT FROM blobs b WHERE b.pg_id = g.id AND b.refs > 0)))`,
    [driveId],
  )
  if (groups.length > 0)
    stage.findings.add(
      'a drive that may be removed is needed',
      `drive ${driveId}: ${JSON.stringify(groups).slice(0, 1000)}`,
    )
}

/** Nothing of the old host is left but its address. */
async function startNewHost(stage: Stage, i: number, other: number): Promise<void> {
  const node = stage.node(i)
  rmSync(node.stateDir, { recursive: true, force: true })
  for (const name of readdirSync(node.drives[0]!)) rmSync(join(node.drives[0]!, name), { recursive: true, force: true })
  node.env['BOOTSTRAP_ADDRS'] = stage.cluster.addressOf(stage.node(other))
  await stage.start(i)
  await stage.classes.setKinds([i])
}

/** `anvil cluster status` must say that any one node or zone may be lost, if that holds for new objects. */
async function untilSpread(stage: Stage, i: number): Promise<string> {
  let last: ClusterStatus__Output['redundancy'] = null
  let keeps = ''
  await until(
    'all data is spread over nodes and zones like new objects',
    async () => {
      await stage.hurry()
      const now = JSON.parse((await stage.node(i).anvil('cluster', 'status', '--json')).stdout) as ClusterStatus__Output
      last = now.redundancy
      keeps = chooseErasureCode(
        drivesOf(now).filter(({ takesShards }) => takesShards),
        'auto',
      )!.keeps
      return (keeps === 'drive' || !last!.singleNodeAtRisk) && (keeps !== 'zone' || !last!.singleZoneAtRisk)
    },
    { timeoutMs: PATIENCE_MS, everyMs: 2000, detail: () => `${keeps}: ${JSON.stringify(last)}` },
  )
  return `new objects: ${last!.code}, any one ${keeps} may be lost`
}
