/** Disks that are really full. All of this needs root. */
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, rmSync, statfsSync } from 'node:fs'
import { join } from 'node:path'

const ATTEMPTS = 50

/** Leaves so much of the folder's file system free. Returns the file that takes the rest. */
export function fill(folder: string, leftBytes: number): string {
  const filler = join(folder, 'of-another-program')
  // Another process may take space between the look and the allocation.
  for (let attempt = 1; ; attempt++) {
    rmSync(filler, { force: true })
    const { bavail, bsize } = statfsSync(folder)
    const { status, stderr } = spawnSync('fallocate', ['-l', String(Math.max(1, bavail * bsize - leftBytes)), filler])
    if (status === 0) return filler
    if (attempt === ATTEMPTS) throw new Error(`${folder} could not be filled: ${String(stderr)}`)
  }
}

/**
 * Moves a folder that nobody uses now onto a small file system of its own, at the same path.
 * @returns a function that moves it back, when nobody uses it again
 */
export function moveToSmallDisk(folder: string, spareBytes: number): () => void {
  const copy = `${folder}.moving`
  const copyOver = (): void => {
    execFileSync('cp', ['-a', `${copy}/.`, folder])
    rmSync(copy, { recursive: true })
  }
  const usedBytes = Number.parseInt(execFileSync('du', ['-sB1', '--apparent-size', folder], { encoding: 'utf8' }))
  execFileSync('mv', [folder, copy])
  mkdirSync(folder)
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${usedBytes + spareBytes}`, 'anvil-test', folder])
  copyOver()
  return () => {
    execFileSync('cp', ['-a', folder, copy])
    execFileSync('umount', ['-l', folder])
    copyOver()
  }
}
