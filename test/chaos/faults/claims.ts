/** The status says that something may be lost. Exactly that is taken away, and everything is read. */
import { clusterStatus } from '../../support/verdict.ts'
import type { Random } from '../random.ts'
import type { Stage } from '../stage.ts'
import { type Fault, named } from './fault.ts'
import { REGIONAL } from './postgres.ts'

const READERS = 6
/** Others keep the machine busy. */
const TRIES = 3
/**
 * Repair restores the redundancy while the keys are read, so the losses could go on for half of a campaign. After two
 * of them and this time, no further one begins.
 */
const MOST_MS = 90_000

export const claimedLoss: Fault = {
  name: 'claimed loss',
  weight: 4,
  alone: true,
  always: true,
  draw(stage, random) {
    const [asked, ...order] = random.some(stage.all, stage.all.length) as [number, ...number[]]
    return {
      text: `nodes are killed for as long as node ${asked} says that they may be lost`,
      nodes: [...stage.all, REGIONAL],
      survivable: false,
      async play() {
        const killed: number[] = []
        const said: string[] = []
        const endMs = performance.now() + MOST_MS
        try {
          for (let next = await claimed(stage, asked, order, random); next.length > 0;) {
            await Promise.all(next.map((i) => stage.kill(i)))
            killed.push(...next)
            said.push(`${named(next)}, then ${await readEverything(stage, asked, killed)} keys read`)
            if (said.length >= 2 && performance.now() > endMs) break
            next = await claimed(
              stage,
              asked,
              order.filter((i) => !killed.includes(i)),
              random,
            )
          }
        } finally {
          await Promise.all(killed.map((i) => stage.start(i)))
        }
        if (killed.length === 0) stage.findings.add('a false verdict', 'nothing may be lost at full redundancy')
        return said.join('; ')
      },
    }
  },
}

/** Returns a node or a whole zone that may be lost now, or nothing. Each node has one drive. */
async function claimed(stage: Stage, asked: number, left: readonly number[], random: Random): Promise<number[]> {
  const { redundancy } = await clusterStatus(stage.node(asked))
  const zoneOf = (i: number): string => stage.node(i).env['ANVIL_ZONE'] ?? ''
  const [first] = left
  if (first === undefined || redundancy!.singleDriveAtRisk) return []
  const isZone = !redundancy!.singleZoneAtRisk && zoneOf(first) !== '' && zoneOf(first) !== zoneOf(asked)
  return isZone && random.chance(0.7) ? left.filter((i) => zoneOf(i) === zoneOf(first)) : [first]
}

async function readEverything(stage: Stage, node: number, killed: readonly number[]): Promise<number> {
  const keys = [...stage.store.histories.keys()]
  const all = keys.length
  const reader = async (): Promise<void> => {
    for (let key = keys.pop(); key !== undefined; key = keys.pop()) {
      let tries = 0
      while (tries < TRIES && !(await stage.store.read(node, 'GET', key))) tries++
      if (tries === TRIES) stage.findings.add('a false verdict', `${key} cannot be read without ${named(killed)}`)
    }
  }
  await Promise.all(Array.from({ length: READERS }, reader))
  return all
}
