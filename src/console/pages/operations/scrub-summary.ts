/** Adds up the scrubbing of all drives. */
import type { Scrubbing } from '../../api/cluster.ts'

type Drive = Pick<Scrubbing['drives'][number], 'bytes' | 'scrubbedBytes' | 'lastPassEndedMs'>

/** The share of the bytes that the present passes have verified. A drive between two passes counts as done. */
export function scrubbedShare(drives: readonly Drive[]): number {
  const whole = drives.reduce((sum, { bytes }) => sum + bytes, 0)
  const done = drives.reduce((sum, { bytes, scrubbedBytes }) => sum + Math.min(bytes, scrubbedBytes ?? bytes), 0)
  // A pass that runs is not done, although deletions may have left less on the drive than it has read.
  const most = drives.some(({ scrubbedBytes }) => scrubbedBytes !== null) ? 0.99 : 1
  return Math.min(most, whole === 0 ? 1 : done / whole)
}

/** Every drive has ended a pass since this time. null if some drive has not ended one. */
export function lastFullPassMs(drives: readonly Drive[]): number | null {
  const ends = drives.flatMap(({ lastPassEndedMs }) => lastPassEndedMs ?? [])
  return ends.length === 0 || ends.length < drives.length ? null : Math.min(...ends)
}
