/** Counts what a server does for a load. Unlike times, these figures hardly depend on what else the machine does. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, statSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import { threadsOf, usedSince } from './processes.ts'
import type { Target } from './target.ts'

export interface DeviceCounts {
  reads: number
  readBytes: number
  writes: number
  writtenBytes: number
  flushes: number
}

/** NaN stands for what cannot be counted for this server. */
export interface Counts extends DeviceCounts {
  roundTrips: number
  systemCalls: number
  /** How often the threads of the server process went to sleep. */
  sleeps: number
}

const SECTOR_BYTES = 512

/** What the block devices with these folders have done so far, for anybody (Documentation/block/stat.rst of Linux). */
export function deviceCounts(folders: readonly string[]): DeviceCounts {
  const rows = [...new Set(folders.map((folder) => statSync(folder).dev))].map((device) => {
    const [major, minor] = [(device >> 8) & 0xfff, (device & 0xff) | ((device >> 12) & 0xfff00)]
    // Major 0 is a file system without a device of its own, such as an overlay.
    if (major === 0) return []
    return readFileSync(`/sys/dev/block/${major}:${minor}/stat`, 'utf8').trim().split(/\s+/).map(Number)
  })
  const sum = (field: number): number => rows.reduce((all, row) => all + (row[field] ?? NaN), 0)
  return {
    reads: sum(0),
    readBytes: sum(2) * SECTOR_BYTES,
    writes: sum(4),
    writtenBytes: sum(6) * SECTOR_BYTES,
    flushes: sum(15),
  }
}

/** Runs `work`, and counts what the target does meanwhile. Needs `perf` and root. */
export async function counting<Result>(target: Target, work: () => Promise<Result>): Promise<[Result, Counts]> {
  const now = async (): Promise<Omit<Counts, 'systemCalls' | 'sleeps'>> => ({
    ...deviceCounts(target.folders ?? []),
    roundTrips: (await target.roundTrips?.()) ?? NaN,
  })
  const before = await now()
  const stopPerf = await countSystemCalls(() => target.processes?.() ?? [target.pid()])
  const threads = threadsOf(target.pid())
  const result = await work()
  const sleeps = usedSince(threads, threadsOf(target.pid())).reduce((sum, { wakeUps }) => sum + wakeUps, 0)
  const systemCalls = await stopPerf()
  return [result, { ...combined(await now(), before, -1), systemCalls, sleeps }]
}

/** Adds `factor` times each figure of `b` to that of `a`. */
export const combined = <Figures extends { [Name in keyof Figures]: number }>(
  a: Figures,
  b: Figures,
  factor = 1,
): Figures =>
  Object.fromEntries(
    (Object.keys(a) as (keyof Figures)[]).map((name) => [name, a[name] + factor * b[name]]),
  ) as unknown as Figures

/** Resolves when the counting has begun, with a function that ends it. */
async function countSystemCalls(pids: () => number[], attempts = 3): Promise<() => Promise<number>> {
  const event = 'raw_syscalls:sys_enter'
  const perf = spawn('perf', [
    'stat',
    '-x,',
    '-e',
    event,
    '-p',
    pids().join(),
    '--',
    'sh',
    '-c',
    'echo; read -r _; true',
  ])
  const report = text(perf.stderr)
  await Promise.race([once(perf.stdout, 'data'), once(perf, 'exit')])
  // perf fails if one of the processes has just ended.
  if (perf.exitCode !== null && attempts > 1) return countSystemCalls(pids, attempts - 1)
  return async () => {
    perf.stdin.destroy()
    const count = new RegExp(`^(\\d+),,${event}`, 'm').exec(await report)?.[1]
    if (count === undefined) throw new Error(`perf counted no system calls: ${await report}`)
    return Number(count)
  }
}

/** The round trips of a node to the regional database so far. NaN if its version does not count them. */
export async function roundTripsOf(metricsAddress: string): Promise<number> {
  const metrics = await (await fetch(`http://${metricsAddress}/metrics`)).text()
  return Number(/^anvil_metadata_round_trips_total(?:\{.*\})? (\d+)/m.exec(metrics)?.[1])
}
