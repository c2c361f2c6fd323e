/** The disk under a node's state folder fills up, or the one under the regional database. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { MIB } from '../../../src/shared/limits.ts'
import { fill, moveToSmallDisk } from '../../support/full-disk.ts'
import type { Stage } from '../stage.ts'
import { type Fault, freeNodes } from './fault.ts'
import { REGIONAL } from './postgres.ts'

const mayMount = (stage: Stage): boolean => stage.smallDrive !== null

const stateDisk: Fault = {
  name: 'state disk full',
  weight: 2,
  always: true,
  possible: mayMount,
  draw(stage, random) {
    const nodes = freeNodes(stage, random, 1)
    const ms = random.between(3000, 10_000)
    const isKilled = random.chance(0.5)
    if (nodes === null) return null
    const [i] = nodes as [number]
    return {
      text: `the state disk of node ${i} is full for ${ms} ms${isKilled ? ', kill -9 and start meanwhile' : ''}`,
      nodes,
      survivable: true,
      async play() {
        const { stateDir } = stage.node(i)
        await stage.stop(i)
        const moveBack = moveToSmallDisk(stateDir, 16 * MIB)
        await stage.start(i)
        const filler = fill(stateDir, 0)
        await stage.sleep(ms)
        if (isKilled) {
          await stage.kill(i)
          // A node must note its process in the state folder before it takes a lease.
          fill(stateDir, MIB)
          await stage.start(i)
        }
        await stage.stop(i)
        rmSync(filler)
        moveBack()
        await stage.start(i)
      },
    }
  },
}

/** Postgres refuses statements that need a new page. When its log needs a new file, it ends. */
const databaseDisk: Fault = {
  name: 'database disk full',
  weight: 1,
  alone: true,
  always: true,
  possible: mayMount,
  draw(stage, random) {
    const ms = random.between(25_000, 35_000)
    return {
      text: `the disk of Postgres is full for ${ms} ms`,
      nodes: [REGIONAL],
      survivable: false,
      async play() {
        const { postgres } = stage.cluster
        const data = join(postgres.config.host, 'data')
        await postgres.kill9()
        const moveBack = moveToSmallDisk(data, 256 * MIB)
        await postgres.restart()
        const filler = fill(data, 0)
        await stage.verdicts.endure(ms, { checks: ['metadata-full', 'database-away'] })
        await postgres.kill9()
        rmSync(filler)
        moveBack()
        await postgres.restart()
        return stage.readBack(random)
      },
    }
  },
}

export const fullDiskFaults: readonly Fault[] = [stateDisk, databaseDisk]
