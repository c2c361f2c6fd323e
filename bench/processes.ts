/** CPU and memory of processes as Linux counts them (proc(5)). */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'

/** USER_HZ: fixed at 100 on Linux for what /proc shows. */
const TICKS_PER_SECOND = 100

interface Stat {
  parent: number
  /** Of the process itself and of its children that have ended. */
  cpuSeconds: number
}

function statOf(pid: number): Stat | null {
  let text: string
  try {
    text = readFileSync(`/proc/${pid}/stat`, 'utf8')
  } catch {
    return null // it has ended
  }
  // the name in parentheses may hold anything: fields are counted from behind it, the first is the third of proc(5)
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
  const ticks = [11, 12, 13, 14].reduce((sum, i) => sum + Number(fields[i]), 0)
  return { parent: Number(fields[1]), cpuSeconds: ticks / TICKS_PER_SECOND }
}

/** CPU seconds of one process. */
export const cpuSeconds = (pid: number): number => statOf(pid)?.cpuSeconds ?? 0

/** A process and everything below it. */
function treeOf(root: number): Map<number, Stat> {
  const stats = new Map(
    readdirSync('/proc')
      .filter((name) => /^\d+$/.test(name))
      .map((name): [number, Stat | null] => [Number(name), statOf(Number(name))]),
  )
  const isBelow = (pid: number): boolean => {
    for (let at = pid; at > 1; at = stats.get(at)?.parent ?? 0) if (at === root) return true
    return false
  }
  return new Map([...stats].filter((entry): entry is [number, Stat] => entry[1] !== null && isBelow(entry[0])))
}

export const processesOfTree = (root: number): number[] => [...treeOf(root).keys()]

/** CPU seconds of a process and everything below it. */
export const cpuSecondsOfTree = (root: number): number =>
  [...treeOf(root).values()].reduce((sum, { cpuSeconds: of }) => sum + of, 0)

/** Memory of a process and everything below it. Pages that several processes share are divided among them (PSS). */
export const memoryOfTree = (root: number): number =>
  [...treeOf(root).keys()].reduce(
    (sum, pid) => sum + Number(/^Pss:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))![1]) * 1024,
    0,
  )

export interface ThreadUse {
  id: number
  name: string
  cpuSeconds: number
  /** How often the thread has slept and was woken. */
  wakeUps: number
}

/** The running threads of a process. */
export function threadsOf(pid: number): ThreadUse[] {
  return readdirSync(`/proc/${pid}/task`).flatMap((id) => {
    const task = `/proc/${pid}/task/${id}`
    try {
      return {
        id: Number(id),
        name: readFileSync(`${task}/comm`, 'utf8').trim(),
        // in nanoseconds: the ticks of `stat` are too coarse for threads that do little
        cpuSeconds: Number(readFileSync(`${task}/schedstat`, 'utf8').split(' ', 1)[0]) / 1e9,
        wakeUps: Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(readFileSync(`${task}/status`, 'utf8'))![1]),
      }
    } catch (error) {
      const hasEnded = ['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')
      if (hasEnded) return []
      throw error
    }
  })
}

/** What each thread used between two calls of {@link threadsOf}. New threads count from their start. */
export function usedSince(before: readonly ThreadUse[], after: readonly ThreadUse[]): ThreadUse[] {
  const old = new Map(before.map((thread) => [thread.id, thread]))
  return after.map((thread) => ({
    ...thread,
    cpuSeconds: thread.cpuSeconds - (old.get(thread.id)?.cpuSeconds ?? 0),
    wakeUps: thread.wakeUps - (old.get(thread.id)?.wakeUps ?? 0),
  }))
}

export function peakMemoryBytes(pid: number): number {
  const match = /^VmHWM:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))
  if (match === null) throw new Error(`process ${pid} shows no VmHWM`)
  return Number(match[1]) * 1024
}

/** From now on the peak counts anew. */
export const resetPeakMemory = (pid: number): void => writeFileSync(`/proc/${pid}/clear_refs`, '5')

export interface NetworkCount {
  /** Sent by all nodes, to clients as well. */
  sentBytes: number
  /** Datagrams that the kernel dropped because a receive buffer was full. */
  droppedDatagrams: number
}

/** The sum over the networks that the processes are in. Each process must be in another one. */
export function networkOf(pids: readonly number[]): NetworkCount {
  const sum = { sentBytes: 0, droppedDatagrams: 0 }
  for (const pid of pids) {
    const device = /^ *eth0: *(.*)$/m.exec(readFileSync(`/proc/${pid}/net/dev`, 'utf8'))![1]!.split(/ +/)
    const [names, values] = readFileSync(`/proc/${pid}/net/snmp`, 'utf8')
      .split('\n')
      .filter((line) => line.startsWith('Udp:'))
      .map((line) => line.split(' '))
    sum.sentBytes += Number(device[8])
    sum.droppedDatagrams += Number(values![names!.indexOf('RcvbufErrors')])
  }
  return sum
}
