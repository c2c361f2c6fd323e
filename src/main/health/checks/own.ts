/** The checks that only a node itself can make. It reports what they find to the others. */
import { formatCount } from '../../../shared/amounts.ts'
import type { DriveStats } from '../../../shared/native.ts'
import type { LocalDrive } from '../../cluster/drives/local-drives.ts'
import type { SlowParts } from '../../cluster/slowness.ts'
import type { TaskStatus } from '../../tasks/background.ts'
import type { CheckName } from '../catalogue.ts'
import type { Finding } from '../facts.ts'

export interface OwnFacts {
  drives: readonly LocalDrive[]
  driveStats: readonly Pick<DriveStats, 'driveId' | 'path' | 'ioErrors' | 'crcErrors'>[]
  tasks: readonly Pick<TaskStatus, 'name' | 'failures' | 'lastError'>[]
  slowLinks: SlowParts['links']
  /** The S3 requests of the last seconds. */
  traffic: { requests: number; errors: number }
  /** Why this node removes no data, for each database in which that is so. */
  removalPauses: readonly string[]
  /** Lines that other parts of the node have worded, by the check that they fail. */
  lines: Partial<Record<CheckName, readonly string[]>>
}

const DRIVE_ERRORS_MS = 15 * 60_000
/** A task counts as failing, and the removal as paused, after this time. Both happen briefly with each restart. */
const LASTING_MS = 10_000
const FAILING_REQUESTS = { fraction: 0.01, least: 3 }

/** Remembers since when things have been wrong. */
export class OwnChecks {
  readonly #errors = new Map<string, { count: number; seenMs: number }>()
  #sinceMs = new Map<string, number>()

  findings(facts: OwnFacts, nowMs: number): Finding[] {
    const { drives, traffic, lines } = facts
    const found = [
      ...drives.filter(({ state, drained }) => state !== 'online' && !(state === 'full' && drained)).map(driveFinding),
      ...this.#driveErrors(facts, nowMs),
      ...this.#lasting(facts, nowMs),
      ...facts.slowLinks.map(linkFinding),
      ...Object.entries(lines).flatMap(([check, texts]) =>
        [...new Set(texts)].filter((text) => text !== '').map((text) => ({ check: check as CheckName, text })),
      ),
    ]
    if (traffic.errors >= Math.max(FAILING_REQUESTS.least, traffic.requests * FAILING_REQUESTS.fraction))
      found.push({ check: 'requests-failing', text: `${traffic.errors} of ${traffic.requests} recent requests failed` })
    return found
  }

  #driveErrors({ driveStats }: OwnFacts, nowMs: number): Finding[] {
    return driveStats.flatMap(({ driveId, path, ioErrors, crcErrors }): Finding[] => {
      const count = ioErrors + crcErrors
      if (count === 0) return []
      if (this.#errors.get(driveId)?.count !== count) this.#errors.set(driveId, { count, seenMs: nowMs })
      if (nowMs - this.#errors.get(driveId)!.seenMs > DRIVE_ERRORS_MS) return []
      const text = `drive ${path} has had ${formatCount(ioErrors, 'I/O error')} and ${formatCount(crcErrors, 'wrong checksum')}`
      return [{ check: 'drive-errors', subject: driveId, path, text }]
    })
  }

  #lasting({ tasks, removalPauses }: OwnFacts, nowMs: number): Finding[] {
    const now = new Map<string, Finding>([
      ...tasks
        .filter(({ lastError }) => lastError !== '')
        .map(({ name, lastError }): [string, Finding] => [
          `task ${name}`,
          { check: 'background-failing', text: `background work "${name}" fails: ${lastError}` },
        ]),
      ...removalPauses.map((reason): [string, Finding] => [
        `pause ${reason}`,
        { check: 'removal-paused', text: `removal is paused: ${reason}` },
      ]),
    ])
    this.#sinceMs = new Map([...now.keys()].map((key) => [key, this.#sinceMs.get(key) ?? nowMs]))
    return [...now].filter(([key]) => nowMs - this.#sinceMs.get(key)! >= LASTING_MS).map(([, finding]) => finding)
  }
}

const driveFinding = ({ path, driveId, state, reason }: LocalDrive): Finding => ({
  check: state === 'full' ? 'drive-full' : 'drive-down',
  ...(driveId === null ? {} : { subject: driveId }),
  path,
  text: `drive ${path} is ${state}: ${reason}`,
})

const linkFinding = ({ nodeId, ms, usualMs }: SlowParts['links'][number]): Finding => ({
  check: 'link-slow',
  subject: nodeId,
  text: `a round trip to node ${nodeId} takes ${Math.round(ms)} ms instead of ${usualMs.toFixed(1)} ms`,
})
