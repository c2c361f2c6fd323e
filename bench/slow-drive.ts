/**
 * A drive of a known speed: a file system on a loop device that the kernel throttles. Needs root, and the blkio
 * controller of cgroup v1.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmdirSync, truncateSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { GIB, KIB } from '../src/shared/limits.ts'
import { deviceCounts, type DeviceCounts } from './counts.ts'

/** What a spinning disk does in a second, of reads and of writes each. */
export const SLOW_DRIVE_IOPS = 150
/** Large enough for full copies. The image is sparse. */
const SLOW_DRIVE_BYTES = 20 * GIB
/** Formatting writes every inode. */
const MAX_INODES = 2 ** 18

const run = (program: string, ...args: string[]): string => execFileSync(program, args, { encoding: 'utf8' }).trim()

/** What the log of a node on slow drives must not say: no drive has failed, and no shard is left to repair. */
const DRIVE_TROUBLE = /^.*(drive failed|drive hangs|members have no shard|continues without a member).*$/m

const mounted = new Set<SlowDrive>()
process.prependListener('exit', () => mounted.forEach((drive) => drive.remove()))

export class SlowDrive {
  readonly #folder: string
  readonly #device: string

  constructor(folder: string, bytes: number) {
    this.#folder = folder
    const image = `${folder}.image`
    writeFileSync(image, '')
    truncateSync(image, bytes)
    this.#device = run('losetup', '--find', '--show', image)
    const inodes = String(Math.min(MAX_INODES, Math.ceil(bytes / (16 * KIB))))
    // The kernel would otherwise go on formatting in the background, within the drive's limit.
    run('mkfs.ext4', '-q', '-N', inodes, '-E', 'lazy_itable_init=0,lazy_journal_init=0', this.#device)
    mkdirSync(folder, { recursive: true })
    run('mount', this.#device, folder)
    rmdirSync(join(folder, 'lost+found'))
    mounted.add(this)
  }

  /** @param most bytes (`bps`) or operations (`iops`) a second, for reads and for writes each; 0 for no limit */
  limit(unit: 'bps' | 'iops', most: number): void {
    const number = readFileSync(`/sys/block/${basename(this.#device)}/dev`, 'utf8').trim()
    for (const way of ['read', 'write'])
      writeFileSync(`/sys/fs/cgroup/blkio/blkio.throttle.${way}_${unit}_device`, `${number} ${most}`)
  }

  counts(): DeviceCounts {
    return deviceCounts([this.#folder])
  }

  remove(): void {
    mounted.delete(this)
    this.limit('bps', 0)
    this.limit('iops', 0)
    run('umount', '--lazy', this.#folder)
    run('losetup', '--detach', this.#device)
  }
}

/** Mounts a drive of SLOW_DRIVE_IOPS on each folder. @param fast so many of the first drives get no limit */
export const slowDrivesOn = (folders: readonly string[], fast = 0): SlowDrive[] =>
  folders.map((folder, i) => {
    const drive = new SlowDrive(folder, SLOW_DRIVE_BYTES)
    if (i >= fast) drive.limit('iops', SLOW_DRIVE_IOPS)
    return drive
  })

/** @throws Error if the log of a node says that it took a drive for failed, or left a shard to repair */
export function checkNoDriveWasGivenUp(log: string): void {
  const trouble = DRIVE_TROUBLE.exec(log)
  if (trouble !== null) throw new Error(`a busy drive was given up: ${trouble[0]}`)
}
