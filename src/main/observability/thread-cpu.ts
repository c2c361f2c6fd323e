/** CPU time of this process's threads by their names, as Linux counts it (proc(5), /proc/PID/task/TID/stat). */
import { readdirSync, readFileSync } from 'node:fs'

/** USER_HZ: what the fields of stat count in; 100 on every architecture that Linux's user space knows. */
const TICKS_PER_SECOND = 100
const TASKS = '/proc/self/task'

/**
 * The returned function gives the CPU seconds (user and system) of each thread name. Threads of a pool share a name,
 * without their number. The sums keep the time of threads that have ended. If a counter fell, Prometheus would think
 * that the process had restarted.
 */
export function threadCpuClock(): () => ReadonlyMap<string, number> {
  const seconds = new Map<string, number>()
  let lastTicks = new Map<string, number>()
  return () => {
    const nowTicks = new Map<string, number>()
    for (const task of readdirSync(TASKS)) {
      const stat = readStat(task)
      if (stat === null) continue
      const last = lastTicks.get(task) ?? 0
      // With fewer ticks than before, this is a new thread with the id of an old one.
      const added = stat.ticks < last ? stat.ticks : stat.ticks - last
      seconds.set(stat.name, (seconds.get(stat.name) ?? 0) + added / TICKS_PER_SECOND)
      nowTicks.set(task, stat.ticks)
    }
    lastTicks = nowTicks
    return seconds
  }
}

function readStat(task: string): { name: string; ticks: number } | null {
  let text: string
  try {
    text = readFileSync(`${TASKS}/${task}/stat`, 'latin1')
  } catch {
    return null // the thread has ended since
  }
  // the name may hold anything, brackets too
  const close = text.lastIndexOf(')')
  const fields = text.slice(close + 2).split(' ')
  const name = text.slice(text.indexOf('(') + 1, close).replace(/[-_ ]?\d+$/, '')
  return { name, ticks: Number(fields[11]) + Number(fields[12]) }
}
