/** The state of scrubbing on a real drive. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { scrubbing } from '../../../src/main/maintenance/repair/drive-upkeep.ts'
import { readScrubState } from '../../../src/main/maintenance/repair/scrub-state.ts'
import type { BackgroundTask } from '../../../src/main/tasks/background.ts'
import { bytes } from '../../support/bytes.ts'
import { startStorage } from '../../support/storage.ts'
import { until } from '../../support/until.ts'

test('a drive keeps how far its scrubbing is, and when its last pass ended', async (t) => {
  const rig = await startStorage(1)
  t.after(() => rig.stop())
  const { native } = rig
  const driveId = rig.online()[0]!
  const restarted = async (): Promise<BackgroundTask> => {
    await rig.closeDrive(driveId)
    await rig.openDrive(driveId)
    return scrubbing({ native, drives: () => [driveId], periodMs: 0 })
  }
  const step = (task: BackgroundTask) => task.round({ now: '', counters: {} }, new AbortController().signal)
  const finish = (task: BackgroundTask) =>
    until('the pass has ended', async () => {
      await step(task)
      return readScrubState(native, driveId).scrubbedBytes === null
    })
  await rig.put(await rig.bucket(), 'several steps', bytes(40_000_000, 1))
  const beganMs = Date.now()
  await finish(await restarted())
  const { lastPassEndedMs } = readScrubState(native, driveId)
  assert.ok(lastPassEndedMs! >= beganMs)

  await step(await restarted())
  const task = await restarted()
  const inPass = readScrubState(native, driveId)
  assert.ok(inPass.scrubbedBytes! > 0 && inPass.scrubbedBytes! < 40_000_000)
  assert.equal(inPass.lastPassEndedMs, lastPassEndedMs)
  await finish(task)
  assert.ok(readScrubState(native, driveId).lastPassEndedMs! > lastPassEndedMs!)
})
