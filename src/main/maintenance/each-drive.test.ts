import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { DriveId } from '../../shared/ids.ts'
import { atOnceAmong, eachDrive } from './each-drive.ts'

test('among many drives, one that hangs or fails holds up no other', async () => {
  const drives = Array.from({ length: 96 }, (_, i) => String(i) as DriveId)
  const hung = Promise.withResolvers<void>()
  const done: DriveId[] = []
  let [running, most] = [0, 0]
  const work = async (driveId: DriveId): Promise<void> => {
    most = Math.max(most, ++running)
    await (driveId === '0' ? hung.promise : nextTurn())
    running--
    if (done.push(driveId) === drives.length - 1) hung.resolve()
    if (driveId === '1') throw new Error('broken')
  }
  await assert.rejects(eachDrive(drives, work, atOnceAmong(drives)), /broken/)
  assert.deepEqual([done.length, done.at(-1), most], [96, '0', 16])
})
