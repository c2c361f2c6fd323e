/** Regular work on drives: scrubbing, which reads and verifies every byte once within a period, and compaction. */
import type { DriveId } from '../../../shared/ids.ts'
import { MIB } from '../../../shared/limits.ts'
import type { Native } from '../../../shared/native.ts'
import { count, type BackgroundTask } from '../../tasks/background.ts'
import { atOnceAmong, eachDrive } from '../each-drive.ts'
import { readScrubState, saveScrubState } from './scrub-state.ts'

export interface DriveUpkeepOptions {
  native: Native
  drives(): DriveId[]
}

export interface ScrubOptions extends DriveUpkeepOptions {
  /** The time for one complete scrub of a drive, in which all of its stored data is read and verified. */
  periodMs: number
}

const SCRUB_STEP_BYTES = 8 * MIB
const SCRUB_LOOK_MS = 1000
const CURSOR_MARK = 'scrub-cursor'
/** How often the position of scrubbing is saved. */
const MARK_EVERY_MS = 60_000

interface Place {
  cursor: string | null
  /** What this pass has verified before the cursor. */
  bytes: number
  /** When the next step is due. The steps are spaced so that reading the whole drive takes `periodMs`. */
  dueMs: number
  markedMs: number
}

export interface Scrubbing extends BackgroundTask {
  /** Scrubs all drives once from the beginning, without pauses. */
  hurry(): void
}

export function scrubbing({ native, drives, periodMs }: ScrubOptions): Scrubbing {
  const places = new Map<DriveId, Place>()
  let hurried = new Set<DriveId>()
  return {
    name: 'scrubbing',
    idleMs: SCRUB_LOOK_MS,
    hurry() {
      hurried = new Set(drives())
      for (const driveId of hurried) places.set(driveId, { cursor: null, bytes: 0, dueMs: 0, markedMs: Date.now() })
    },
    async round(progress) {
      const live = new Map(native.driveStats().map((stats) => [stats.driveId, stats.liveBytes]))
      const here = drives()
      // The task runs without pauses until every drive in `hurried` is fully scrubbed. A drive that has disappeared
      // would never finish, so take it out of the set.
      hurried = new Set(here.filter((driveId) => hurried.has(driveId)))
      const scrub = async (driveId: DriveId): Promise<void> => {
        const now = Date.now()
        let place = places.get(driveId)
        if (place === undefined) {
          const cursor = native.driveMark(driveId, CURSOR_MARK)
          const bytes = readScrubState(native, driveId).scrubbedBytes ?? 0
          places.set(driveId, (place = { cursor: cursor === '' ? null : cursor, bytes, dueMs: now, markedMs: now }))
        }
        if (place.dueMs > now && !hurried.has(driveId)) return
        progress.now = `drive ${driveId}`
        const step = await native.scrub(driveId, place.cursor, SCRUB_STEP_BYTES)
        const isFirstStep = place.cursor === null
        place.bytes = (isFirstStep ? 0 : place.bytes) + step.bytes
        place.cursor = step.cursor
        const steps = Math.max(1, (live.get(driveId) ?? 0) / SCRUB_STEP_BYTES)
        place.dueMs = now + periodMs / steps
        count(progress, 'bytes', step.bytes)
        count(progress, 'shards', step.shards)
        count(progress, 'damaged', step.damaged.length)
        if (step.cursor === null) {
          count(progress, 'passes')
          hurried.delete(driveId)
        }
        if (isFirstStep || step.cursor === null || now - place.markedMs > MARK_EVERY_MS) {
          place.markedMs = now
          await native.setDriveMark(driveId, CURSOR_MARK, step.cursor ?? '')
          const state =
            step.cursor === null
              ? { scrubbedBytes: null, lastPassEndedMs: Date.now() }
              : { ...readScrubState(native, driveId), scrubbedBytes: place.bytes }
          await saveScrubState(native, driveId, state)
        }
      }
      await eachDrive(here, scrub, atOnceAmong(here))
      return hurried.size > 0
    },
  }
}

const COMPACT_STEP_BYTES = 16 * MIB
const COMPACT_IDLE_MS = 10_000

export function compaction({ native, drives }: DriveUpkeepOptions): BackgroundTask {
  return {
    name: 'compaction',
    idleMs: COMPACT_IDLE_MS,
    busyMs: 20,
    async round(progress) {
      let more = false
      const compact = async (driveId: DriveId): Promise<void> => {
        const step = await native.compact(driveId, COMPACT_STEP_BYTES)
        count(progress, 'bytes moved', step.movedBytes)
        count(progress, 'bytes freed', step.freedBytes)
        more ||= step.more
      }
      const here = drives()
      await eachDrive(here, compact, atOnceAmong(here))
      return more
    },
  }
}
