/**
 * Tells a restart of a node from a copy of it. The state folder lists the node's earlier processes.
 * Its lock proves that they have ended, but only if they ran in this very folder, since the last boot of this host.
 */
import { existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { NodeId } from '../../../shared/ids.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { MetadataPart } from '../../metadata/contract.ts'
import { hasCode, readPrivateFile, writePrivateFile } from '../../secrets/private-file.ts'
import { StartError } from '../start-error.ts'

/** The last id alone is not enough, because that process may have ended before it got the lease. */
const MAX_EARLIER_PROCESSES = 8
const POLL_MS = 500

const listFile = (stateDir: string): string => join(stateDir, 'processes')
const listed = (stateDir: string): string[] =>
  (readPrivateFile(listFile(stateDir)) ?? '').split('\n').filter((id) => id !== '')

/**
 * Adds this process to the list, and returns the earlier ones. Call it before taking the lease. Then the list has every
 * process that may hold the lease, even after a crash.
 */
export function rememberProcess(stateDir: string, processId: string): string[] {
  const earlier = listed(stateDir)
    .filter((id) => id !== processId)
    .slice(0, MAX_EARLIER_PROCESSES)
  writePrivateFile(listFile(stateDir), `${[processId, ...earlier].join('\n')}\n`)
  return earlier
}

export interface FreeLeaseOptions {
  metadata: MetadataPart<{ nodes: 'leaseOf' | 'list' }>
  nodeId: NodeId
  /** This process must hold its lock. */
  stateDir: string
  logger: Logger
  signal: AbortSignal | undefined
}

/**
 * Waits until no other process can be running as this node. Call it before the node registers its address or a drive.
 * @throws StartError if another process of the node runs, or did at an earlier start from this folder
 */
export async function untilLeaseIsFree(options: FreeLeaseOptions): Promise<void> {
  const { metadata, nodeId, stateDir, logger } = options
  refuseKnownCopy(stateDir, nodeId)
  forgetProcessesOfOtherPlaces(stateDir)
  const lease = await metadata.nodes.leaseOf(nodeId)
  if (lease === null || listed(stateDir).includes(lease.processId)) return
  logger.info({}, 'waiting for the lease of an earlier process of this node to expire')
  if (await expires(options, lease.untilMs)) return
  writePrivateFile(refusalFile(stateDir), `${lease.addrs.join(', ')}\n`)
  refuseKnownCopy(stateDir, nodeId)
}

/** A service manager starts a copy again and again. Without this file, it would take over when the original restarts. */
const refusalFile = (stateDir: string): string => join(stateDir, 'is-a-copy')

/** @throws StartError if an earlier start from this folder has found another process of the node */
export function refuseKnownCopy(stateDir: string, nodeId: NodeId): void {
  const refusal = refusalFile(stateDir)
  if (!existsSync(refusal)) return
  throw new StartError([
    `another process runs as node ${nodeId}, or did, at ${readPrivateFile(refusal)?.trim()}: ` +
      `was ${stateDir} copied to another host?`,
    `If this host is the original or replaces it, stop the other one and delete ${refusal}.`,
    'If it is the copy, and shall be a new node, give it an empty ANVIL_STATE_DIR and empty drives.',
  ])
}

/** Returns false as soon as the holder renews or releases the lease. */
async function expires({ metadata, nodeId, signal }: FreeLeaseOptions, untilMs: number): Promise<boolean> {
  for (;;) {
    await sleep(POLL_MS, undefined, { signal })
    const lease = await metadata.nodes.leaseOf(nodeId)
    if (lease === null)
      return (await metadata.nodes.list()).find((node) => node.nodeId === nodeId)?.lease !== 'released'
    if (lease.untilMs !== untilMs) return false
  }
}

function forgetProcessesOfOtherPlaces(stateDir: string): void {
  const file = join(stateDir, 'processes.place')
  const { dev, ino } = statSync(stateDir, { bigint: true })
  const boot = bootId()
  const place = `${boot} ${dev} ${ino}`
  if (boot !== null && readPrivateFile(file)?.trim() === place) return
  writePrivateFile(listFile(stateDir), '\n')
  writePrivateFile(file, `${place}\n`)
}

/** Returns null in a sandbox that hides it. */
function bootId(): string | null {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim()
  } catch (error) {
    if (hasCode(error, 'ENOENT') || hasCode(error, 'EACCES')) return null
    throw error
  }
}
