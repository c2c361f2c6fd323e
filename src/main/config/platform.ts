/** What the defaults rest on: facts of this host, gathered once so that reading the settings itself is pure. */
import { accessSync, constants, existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { availableParallelism, networkInterfaces, totalmem } from 'node:os'
import { join } from 'node:path'

export interface PlatformFacts {
  /** Relative paths of settings start here. */
  workingDir: string
  /** What `~` means in paths. */
  homeDir: string | undefined
  /** Cores that this process may use (affinity and cgroup quota counted). */
  cores: number
  /** Memory that this process may use, in bytes: the host's, or the cgroup's limit where that is lower. */
  memoryBytes: number
  /** How many files and sockets this process may have open. */
  openFiles: number
  /**
   * Addresses of the interfaces that other hosts can reach (no loopback, no link-local, no bridge of containers), IPv4
   * first.
   */
  addresses: string[]
  /** Whether this process can read the file. */
  readable(path: string): boolean
  /** Returns the content of a file. @throws Error if this process cannot read the file */
  readText(path: string): string
  /** Whether the folder exists and is not empty. One that cannot be read may have anything. */
  hasContent(folder: string): boolean
  /** Whether the node of this state folder knows a drive at the path, even if its disk is not mounted. */
  hadDrive(stateDir: string, path: string): boolean
}

export function platformFacts(): PlatformFacts {
  const limit = process.constrainedMemory()
  const total = totalmem()
  return {
    ...folderFacts(process.env),
    cores: availableParallelism(),
    memoryBytes: limit > 0 && limit < total ? limit : total,
    openFiles: maxOpenFiles(),
    addresses: reachableAddresses(),
    readable,
    readText: (path) => readFileSync(path, 'utf8'),
  }
}

export function folderFacts(env: Readonly<Record<string, string | undefined>>) {
  return {
    workingDir: process.cwd(),
    homeDir: env['HOME'] || undefined,
    hasContent: (folder: string): boolean => existsSync(folder) && (!readable(folder) || !isEmptyFolder(folder)),
    hadDrive(stateDir: string, path: string): boolean {
      // cluster/drives/known-drives.ts writes this file.
      const file = join(stateDir, 'drives.json')
      return readable(file) && readFileSync(file, 'utf8').includes(JSON.stringify(path))
    },
  }
}

const isEmptyFolder = (path: string): boolean => statSync(path).isDirectory() && readdirSync(path).length === 0

/** Node raises its soft limit to the hard one when it starts. */
const maxOpenFiles = (): number =>
  Number(/^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1] ?? Number.POSITIVE_INFINITY)

/**
 * Bridges and pairs of virtual machines and containers: their addresses are the same on many hosts, and lead nowhere
 * from others.
 */
const INSIDE_THE_HOST = /^(docker|br-|veth|virbr|vnet|cni|flannel|cali|podman|lxcbr|lxdbr)/

/** @param interfaces as `os.networkInterfaces` gives them */
export function reachableAddresses(interfaces = networkInterfaces()): string[] {
  const named = Object.entries(interfaces).flatMap(([name, addresses]) =>
    (addresses ?? []).map((one) => ({ name, ...one })),
  )
  const usable = named.filter(
    (one) => !one.internal && !one.address.startsWith('fe80:') && !one.address.startsWith('169.254.'),
  )
  const outside = usable.filter((one) => !INSIDE_THE_HOST.test(one.name))
  return (outside.length > 0 ? outside : usable)
    .toSorted((a, b) => a.family.localeCompare(b.family))
    .map((one) => one.address)
}

function readable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK)
    return true
  } catch {
    return false
  }
}
