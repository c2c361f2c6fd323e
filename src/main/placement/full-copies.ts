/**
 * Small blobs are stored as full copies: in groups with the code 1 + m, in which every shard is the whole blob. A write
 * then needs fewer drives, and a read needs one. Full copies take more space, so they are used only while the drives
 * have plenty. Pure.
 */
import { GIB } from '../../shared/limits.ts'
import { zoneOf, type PlacementDrive } from './failure-domains.ts'

/** A drive with less than this fraction free gets no new full copies. */
export const NO_NEW_COPIES_BELOW = 0.2
/**
 * Drives smaller than this get no full copies. Full copies must be re-encoded when a drive gets full, and that needs
 * free space. A drive manages its space in segments of 64 MiB, and a small drive would have too few of them left.
 */
const MIN_DRIVE_BYTES = 16 * GIB
/** When a drive has less than this fraction free, its full copies are converted to the erasure code to save space. */
export const WANTED_FREE_FRACTION = 0.15
/** The region is nearly full when less than this fraction of all drives together can still be written. */
const NEARLY_FULL_BELOW = 0.04

/** Tells from the drives' free space where full copies may still be written, and where they must be re-encoded. */
export interface DriveSpace {
  /** Drives that get no new full copies. */
  noNewCopies: readonly string[]
  /** Drives that are so full that their full copies are converted to the erasure code, which takes less space. */
  needRoom: readonly string[]
  /**
   * Whether the region is nearly full. If so, uploads are refused while re-encoding needs the remaining space to
   * convert full copies (reencoding-reserve.ts).
   */
  isNearlyFull: boolean
}

export interface MeasuredDrive {
  driveId: string
  totalBytes: number
  freeBytes: number
  /** The part of `freeBytes` that no shard may use. */
  reserveBytes: number
  /** Whether the drive takes new shards. */
  placeable: boolean
}

/** Classifies the drives by their free space. @param drives the drives that can be read */
export function driveSpace(drives: readonly MeasuredDrive[]): DriveSpace {
  const below = (fraction: number): string[] =>
    drives.filter(({ freeBytes, totalBytes }) => freeBytes < totalBytes * fraction).map(({ driveId }) => driveId)
  const tooSmall = drives.filter(({ totalBytes }) => totalBytes < MIN_DRIVE_BYTES).map(({ driveId }) => driveId)
  let [writableBytes, allBytes] = [0, 0]
  for (const { freeBytes, reserveBytes, totalBytes } of drives.filter(({ placeable }) => placeable)) {
    writableBytes += Math.max(0, freeBytes - reserveBytes)
    allBytes += totalBytes
  }
  return {
    noNewCopies: [...new Set([...below(NO_NEW_COPIES_BELOW), ...tooSmall])],
    needRoom: below(WANTED_FREE_FRACTION),
    isNearlyFull: writableBytes < allBytes * NEARLY_FULL_BELOW,
  }
}

/**
 * Chooses the 1 + m drives that hold the full copies of a small blob (rule `full-copies`). They are taken from the k +
 * m drives that the erasure code would use, so no new combination of failed drives can lose data. They are spread over
 * as many nodes and zones as possible, so the copies survive as many losses as the erasure code.
 *
 * @param winners the k + m drives that the blob's slot (slots.ts) has chosen, the best first
 */
export function fullCopyMembers(winners: readonly PlacementDrive[], m: number): string[] {
  const left = [...winners]
  const chosen: PlacementDrive[] = []
  const crowding = (drive: PlacementDrive): number =>
    chosen.filter(({ nodeId }) => nodeId === drive.nodeId).length * winners.length +
    chosen.filter((other) => zoneOf(other) === zoneOf(drive)).length
  while (chosen.length <= m) {
    const crowdings = left.map(crowding)
    chosen.push(...left.splice(crowdings.indexOf(Math.min(...crowdings)), 1))
  }
  return chosen.map(({ driveId }) => driveId)
}
