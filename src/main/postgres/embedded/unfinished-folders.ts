/** Removes the data folders that an interrupted first start or restore has left. */
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { UNFINISHED } from './cluster-files.ts'
import type { Layout } from './layout.ts'
import { endProcessesIn, kill } from './postmaster.ts'

export async function removeUnfinishedFolders({ home }: Layout): Promise<void> {
  if (!existsSync(home)) return
  for (const name of readdirSync(home).filter((entry) => entry.startsWith(UNFINISHED))) {
    // initdb outlives a node that is killed, and would change the folder during its removal.
    for (const pid of readdirSync('/proc')) if (isInitdbOf(pid, name)) kill(Number(pid), 'SIGKILL')
    await endProcessesIn(join(home, name))
    rmSync(join(home, name), { recursive: true, force: true, maxRetries: 5, retryDelay: 100 })
  }
}

/** Compares only the folder's random name, because initdb may reach it by another path (`homeForChild`). */
function isInitdbOf(pid: string, name: string): boolean {
  try {
    const [program, ...args] = readFileSync(`/proc/${pid}/cmdline`, 'latin1')
      .split('\0')
      .map((word) => basename(word))
    return program === 'initdb' && args.includes(name)
  } catch {
    return false // This entry of /proc is no process, or the process has ended.
  }
}
