import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import pino from 'pino'
import { until } from '../../../../test/support/until.ts'
import { randomId, type DriveId } from '../../../shared/ids.ts'
import { KIB, MAX_DRIVES_PER_NODE, MIB } from '../../../shared/limits.ts'
import { NodeStamps, type NodeStampOptions } from './node-stamps.ts'

/** What the stamp of one drive adds to the log of Postgres. */
const STAMP_WAL_BYTES = 146

test('the stamps of many drives are no reason for further stamps, but other changes are', async (t) => {
  const drives = Array.from({ length: MAX_DRIVES_PER_NODE }, () => randomId<DriveId>())
  let [position, rounds] = [16 * MIB, 0]
  const table = (onAdvance: () => void) => ({
    async compare() {
      onAdvance()
      return { epoch: 0, isConfirmed: true, neededEpoch: null, stamps: [], olderDrives: [] }
    },
  })
  const regional = table(() => {
    position += STAMP_WAL_BYTES * drives.length
    rounds++
  })
  const health = () => ({ state: 'ok' })
  const stamps = new NodeStamps({
    native: { driveMark: () => null },
    storage: {
      directory: { stamps: table(() => {}), lastChange: () => 0, health },
      databases: new Map([[0, { metadata: { stamps: regional, health } }]]),
    },
    logger: pino({ level: 'silent' }),
    isEmbedded: true,
    nodes: () => 1,
    drives: () => drives,
    walPosition: () => position,
  } as unknown as NodeStampOptions)
  stamps.of(0)
  await stamps.start()
  t.after(() => stamps.stop())
  // The start, the first look, and the one that follows each change.
  await until('the first stamps are made', () => rounds >= 3)
  await sleep(1500)
  assert.equal(rounds, 3)
  position += 16 * KIB
  await until('the change gets a stamp', () => rounds > 3)
})
