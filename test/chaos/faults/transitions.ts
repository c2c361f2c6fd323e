/** The node that moves objects to another storage class dies at work. */
import { killMover } from '../../histories/movers.ts'
import { BATCHES } from '../classes.ts'
import { PART_BYTES } from '../values.ts'
import { multipart, put } from '../writes.ts'
import type { Fault } from './fault.ts'
import { REGIONAL } from './postgres.ts'

const BATCH_OBJECTS = 24

/** It comes alone, because any node may turn out to be the one. */
export const moverKilled: Fault = {
  name: 'mover killed',
  weight: 5,
  alone: true,
  always: true,
  draw(stage, random) {
    if (!stage.classes.isDefined) return null
    const { cluster, store } = stage
    // Sometimes for longer than its lease, so that another node goes on.
    const ms = random.between(500, 30_000)
    const prefix = `${BATCHES}${store.values.count}/`
    const write = (_: unknown, i: number): Promise<void> => {
      const key = `${prefix}${store.values.count}`
      const [node, encrypted] = [random.pick(stage.targets), random.chance(0.2)]
      return i === 0
        ? multipart(store, node, node, store.values.make(key, 2 * PART_BYTES, { parts: true, encrypted }), 'complete')
        : put(store, node, store.values.make(key, random.between(5000, 800_000), { encrypted }))
    }
    return {
      text: `kill -9 the node that moves objects, while it moves them, back after ${ms} ms`,
      nodes: [...stage.all, REGIONAL],
      survivable: false,
      async play() {
        const writeBatch = () => Promise.all(Array.from({ length: BATCH_OBJECTS }, write))
        const { node, left } = await killMover({ cluster, prefix, writeBatch, kill: (i) => stage.kill(i) })
        await stage.verdicts.endure(ms, { checks: ['node-down'], about: [node] })
        await stage.start(node)
        return `it was node ${node}, with ${left} of the batch left; ${await stage.readBack(random)}`
      },
    }
  },
}
