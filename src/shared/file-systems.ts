/** The space of file systems. Drives that are folders on the same file system share their space and fail together. */

/**
 * Converts the answer of `statfs` to bytes. Blocks count in `frsize`. On virtiofs, `bsize` is 256 times as large.
 * Blocks that the file system reserves are neither used nor free, so the total leaves them out, as `df` does for `Use%`.
 * Early releases of Node 24 report no `frsize`, and an image may be built from a cached one.
 */
export const bytesOf = ({
  blocks,
  bfree,
  bavail,
  bsize,
  frsize = bsize,
}: {
  blocks: number
  bfree: number
  bavail: number
  bsize: number
  frsize?: number
}): { totalBytes: number; freeBytes: number } => ({
  totalBytes: (blocks - Math.max(0, bfree - bavail)) * frsize,
  freeBytes: bavail * frsize,
})

interface OnFileSystem {
  /** Identifies the drive's file system within its host. It is '' if the file system is not known. */
  fileSystem: string
}

/** The drives of one host, grouped by their file systems. */
export const byFileSystem = <Drive extends OnFileSystem>(drives: readonly Drive[]): Drive[][] => [
  ...Map.groupBy(drives, ({ fileSystem }, i) => fileSystem || i).values(),
]

/**
 * Returns the total and the used bytes of these hosts' drives. A file system that holds several drives counts once.
 * Absent drives, which have a negative `freeBytes`, are left out.
 */
export function spaceOf(
  hosts: readonly { drives: readonly (OnFileSystem & { totalBytes: number; freeBytes: number })[] }[],
): { total: number; used: number } {
  const counted = hosts.flatMap(({ drives }) =>
    byFileSystem(drives.filter(({ freeBytes }) => freeBytes >= 0)).map(([first]) => first!),
  )
  const total = counted.reduce((sum, { totalBytes }) => sum + totalBytes, 0)
  return { total, used: total - counted.reduce((sum, { freeBytes }) => sum + freeBytes, 0) }
}

const NAMED_DRIVES = 16

const pathsOf = (drives: readonly { path: string }[]): string =>
  drives
    .slice(0, NAMED_DRIVES)
    .map(({ path }) => path)
    .join(', ') + (drives.length > NAMED_DRIVES ? ` and ${drives.length - NAMED_DRIVES} more` : '')

/** Returns a warning for each file system that holds more than one drive of a host. */
export const fileSystemWarnings = (drives: readonly (OnFileSystem & { path: string })[]): string[] =>
  byFileSystem(drives)
    .filter(({ length }) => length > 1)
    .map(
      (sharing) => `drives ${pathsOf(sharing)} are on one file system: they fail together, and their space counts once`,
    )
