/** Folders on one file system are drives for Anvil, but they share their space and fail together. */

interface OnFileSystem {
  /** Drives of one host with the same value share a file system. '': not known. */
  fileSystem: string
}

/** The drives of one host, grouped by their file systems. */
export const byFileSystem = <Drive extends OnFileSystem>(drives: readonly Drive[]): Drive[][] => [
  ...Map.groupBy(drives, ({ fileSystem }, i) => fileSystem || i).values(),
]

/**
 * The size of the file systems of these hosts' drives, and how much of it is used. Drives that are away do not count.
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

/** A line for each file system of a host that has several drives. @param host its name; '' for this one */
export const fileSystemWarnings = (drives: readonly (OnFileSystem & { path: string })[], host = ''): string[] =>
  byFileSystem(drives)
    .filter(({ length }) => length > 1)
    .map(
      (sharing) =>
        `drives ${sharing.map(({ path }) => path).join(', ')}${host && ` of ${host}`} are on one file system: ` +
        'they fail together, and their space counts once',
    )
