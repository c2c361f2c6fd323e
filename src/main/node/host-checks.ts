/** Checks the host when a node starts: the limits of open files, threads and memory, and the room in the state folder. */
import { existsSync, readFileSync, statfsSync } from 'node:fs'
import { bytesOf } from '../../shared/file-systems.ts'
import { GIB, MIB } from '../../shared/limits.ts'
import type { Config } from '../config/contract.ts'
import { openFilesBudget } from '../config/open-files.ts'
import { platformFacts } from '../config/platform.ts'
import { nodeKeyFile } from './node-id.ts'
import { neededTasks, taskLimit } from './task-limit.ts'

const WANTED_OPEN_FILES = 8192
const LEAST_OPEN_FILES = 512
/** The folder, the lock, the index, two segments and their handles for direct writes, and one file that is read. */
const LEAST_DRIVE_FILES = 8
const WANTED_MEMORY_BYTES = 512 * MIB
const LEAST_STATE_BYTES = 256 * MIB
const WANTED_STATE_BYTES = 2 * GIB
/** A new embedded Postgres has about 2000 files. */
const LEAST_POSTGRES_INODES = 3000

export interface HostFindings {
  /** Reasons why the node cannot run. */
  mistakes: string[]
  warnings: string[]
}

export function checkHost(config: Config): HostFindings {
  const findings = checkLimits(config)
  checkMemory(findings)
  checkStateFolder(config, findings)
  return findings
}

/** The checks that depend on the number of drives. */
export function checkLimits(config: Config): HostFindings {
  const findings: HostFindings = { mistakes: [], warnings: [] }
  checkOpenFiles(config, findings)
  checkTasks(config, findings)
  return findings
}

function checkOpenFiles(config: Config, { mistakes, warnings }: HostFindings): void {
  const { openFiles, maxConnections } = config
  const { s3Connections } = openFilesBudget(config)
  const least = Math.max(LEAST_OPEN_FILES, LEAST_OPEN_FILES / 2 + LEAST_DRIVE_FILES * config.dataDirs.length)
  if (openFiles < least) {
    mistakes.push(
      `the limit of open files is ${openFiles}, Anvil needs at least ${least}: ` +
        `raise it (ulimit -n ${WANTED_OPEN_FILES})`,
    )
  } else if (openFiles < WANTED_OPEN_FILES || s3Connections < maxConnections) {
    warnings.push(
      `the limit of open files is ${openFiles}, so this node accepts only ${s3Connections} S3 connections: ` +
        `raise it (ulimit -n ${Math.max(WANTED_OPEN_FILES, 2 * openFiles)})`,
    )
  }
}

function checkTasks(config: Config, { mistakes, warnings }: HostFindings): void {
  const limit = taskLimit()
  const { least, wanted } = neededTasks(config)
  const text =
    `the limit of processes and threads is ${limit}, and this node needs about ${wanted}: ` +
    'raise it (--pids-limit of a container, TasksMax of systemd, or ulimit -u)'
  if (limit < least) mistakes.push(text)
  else if (limit < wanted) warnings.push(text)
}

/** A process that runs out of memory cannot say so any more, so warn in advance. */
function checkMemory({ warnings }: HostFindings): void {
  const { memoryBytes } = platformFacts()
  if (memoryBytes < WANTED_MEMORY_BYTES)
    warnings.push(
      `this node has only ${Math.floor(memoryBytes / MIB)} MiB of memory, and may be killed under load: ` +
        `give it ${WANTED_MEMORY_BYTES / MIB} MiB or more`,
    )
  if (/^Max address space\s+\d/m.test(readFileSync('/proc/self/limits', 'latin1')))
    warnings.push(
      'the address space is limited, so Node.js may abort when it starts a thread: run `ulimit -v unlimited`',
    )
}

/** Only a first start needs free space. A node that has filled its volume must start, so that objects can be deleted. */
function checkStateFolder({ stateDir, globalDatabaseUrl }: Config, { mistakes, warnings }: HostFindings): void {
  const isFirstStart = !existsSync(nodeKeyFile(stateDir))
  const space = statfsSync(stateDir)
  const { freeBytes } = bytesOf(space)
  const mib = Math.floor(freeBytes / MIB)
  if (isFirstStart && freeBytes < LEAST_STATE_BYTES)
    mistakes.push(`${stateDir} has ${mib} MiB free, Anvil needs at least ${LEAST_STATE_BYTES / MIB} MiB for its state`)
  else if (freeBytes < WANTED_STATE_BYTES) warnings.push(`${stateDir} has only ${mib} MiB free`)
  // This is only a warning, because file systems without a fixed number of inodes report all kinds of values.
  if (globalDatabaseUrl === null && space.files > 0 && space.ffree < LEAST_POSTGRES_INODES)
    warnings.push(
      `${stateDir} has only ${space.ffree} free inodes: without one, a new file gets "No space left on device"`,
    )
}
