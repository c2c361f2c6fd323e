/** Names the parts of the space in use, for the terminal and the console. */
import { formatAge, formatBytes, formatCount } from '../amounts.ts'

const NAMES = {
  objectBytes: 'objects',
  parityBytes: 'parity',
  fullCopyBytes: 'full copies',
  deletedBytes: 'waiting for removal',
  compactionBytes: 'waiting for compaction',
  mirrorBytes: 'metadata mirror',
  aheadBytes: 'allocated ahead',
  overheadBytes: 'indexes and leftovers',
  otherBytes: 'other files',
} as const

type Field = keyof typeof NAMES

/** Returns the parts that are not empty. */
export function spaceParts(
  space: Record<Field | 'deletedUntilMs', number>,
  nowMs: number,
): { name: string; bytes: number }[] {
  const kept = space.deletedUntilMs > nowMs ? `, for up to ${formatAge(space.deletedUntilMs - nowMs)}` : ''
  return (Object.keys(NAMES) as Field[])
    .map((field) => ({ name: NAMES[field] + (field === 'deletedBytes' ? kept : ''), bytes: space[field] }))
    .filter(({ bytes }) => bytes > 0)
}

/** What `du` shows for the drives. */
const heldBytes = (space: Record<Field, number>): number =>
  (Object.keys(NAMES) as Field[]).reduce((sum, field) => sum + space[field], 0) - space.otherBytes

export const spaceSummary = (space: Record<Field | 'totalBytes', number>): string =>
  `the drives hold ${formatBytes(heldBytes(space))}; with other files, ` +
  `${formatBytes(heldBytes(space) + space.otherBytes)} of ${formatBytes(space.totalBytes)} are in use`

const MAX_NAMED_NODES = 3

/** Says which nodes the figures leave out. @param names of at least one node */
export const missingNodesText = (names: readonly string[]): string =>
  `without the drives of ${formatCount(names.length, 'node')} (away, or of an earlier version): ` +
  `${names.slice(0, MAX_NAMED_NODES).join(', ')}${names.length > MAX_NAMED_NODES ? ', …' : ''}`
