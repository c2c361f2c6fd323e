/** Compares the threads and processes ("tasks") that a node starts with what the host allows. */
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { GRPC_CONNECTIONS } from '../config/connections.ts'
import type { Config } from '../config/contract.ts'

/** The threads of Node.js, gRPC, QUIC and the addon's runtime, on a small host. */
const PROCESS_THREADS = 16
/** The threads of an idle drive, and one that opens it or works for it (native/store/src/driver/mod.rs). */
const DRIVE_THREADS = 3
/** The further threads of a drive that is as busy as it can be. */
const BUSY_DRIVE_THREADS = 24
/** The processes of Postgres itself, and one for each connection of a start. */
const POSTGRES_PROCESSES = 16
/** Threads and processes that exist only for a while, such as those for blocking work and for vacuum. */
const PASSING_TASKS = 48

/** Returns how many tasks the node needs to start, and about how many under load. */
export function neededTasks(config: Config): { least: number; wanted: number } {
  const isEmbedded = config.globalDatabaseUrl === null
  const threads = PROCESS_THREADS + config.gatewayThreads + config.workers + DRIVE_THREADS * config.dataDirs.length
  const least = threads + (isEmbedded ? POSTGRES_PROCESSES : 0)
  const backends = isEmbedded ? config.databaseConnections.total + GRPC_CONNECTIONS : 0
  return { least, wanted: least + BUSY_DRIVE_THREADS * config.dataDirs.length + backends + PASSING_TASKS }
}

/** Returns the lowest limit that this process can see, or Infinity. `ulimit -u` does not apply to root. */
export function taskLimit(): number {
  const ofUser =
    process.getuid!() === 0 ? undefined : /^Max processes\s+(\d+)/m.exec(readIfThere('/proc/self/limits'))?.[1]
  const limits = [ofUser, ...cgroupFolders().map((folder) => readIfThere(join(folder, 'pids.max')))]
  return Math.min(...limits.map(Number).filter((limit) => limit > 0))
}

/** The folders of this process's cgroup and of its parents, in version 1 or 2 of cgroups. */
function cgroupFolders(): string[] {
  const groups = readIfThere('/proc/self/cgroup')
  const inVersion1 = /^\d+:pids:(.*)/m.exec(groups)?.[1]
  const root = inVersion1 === undefined ? '/sys/fs/cgroup' : '/sys/fs/cgroup/pids'
  const folders = [root]
  for (let path = inVersion1 ?? /^0::(.*)/m.exec(groups)?.[1] ?? '/'; path.length > 1; path = dirname(path))
    folders.push(join(root, path))
  return folders
}

function readIfThere(path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    return '' // The host has no such limit, or hides it.
  }
}
