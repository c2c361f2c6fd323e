import { execFileSync } from 'node:child_process'

/** Removes the large files below these folders from the page cache, so that they are read from their device. */
export function evictFromPageCache(folders: readonly string[]): void {
  const evict = ['dd', 'if={}', 'iflag=nocache', 'count=0', 'status=none']
  execFileSync('sync', ['--file-system', ...folders])
  execFileSync('find', [...folders, '-ignore_readdir_race', '-type', 'f', '-size', '+1M', '-exec', ...evict, ';'])
}
