/**
 * Explains what the drives of the region hold. The drives say how much there is, and the database says what it is. A
 * node collects the figures only while somebody asks it for them.
 */
import { waitAtMost } from '../../../shared/concurrency/timeout.ts'
import { AnvilError } from '../../../shared/errors.ts'
import type { Logger } from '../../../shared/logger.ts'
import { layoutText, PLAIN_LAYOUT, STANDARD, STORAGE_CLASSES } from '../../../shared/s3/storage-classes.ts'
import { callKind, type NodeCalls } from '../../cluster/calls.ts'
import type { Member } from '../../cluster/membership/contract.ts'
import type { Space__Output } from '../../grpc/generated/anvil/v1/Space.ts'
import type { MetadataPart, ObjectMetadata, ShardSpace } from '../../metadata/contract.ts'
import type { NodeId } from '../../../shared/ids.ts'
import type { HostSpace } from './host-space.ts'

export interface RegionSpaceOptions {
  calls: Pick<NodeCalls, 'handle' | 'callEach'>
  own(): HostSpace
  members(): readonly Pick<Member, 'nodeId' | 'state'>[]
  metadata: MetadataPart<{ nodes: 'list'; space: 'shards'; classes: 'list' | 'space' }> & Pick<ObjectMetadata, 'health'>
  /** Data that was deleted after this moment is kept. */
  restorableSinceMs(): number
  logger: Logger
}

const HOST_SPACE = callKind<null, HostSpace>('space/host')

/** How long the figures are kept. In a large cluster that is longer, so that a node makes at most 17 calls a second. */
const CACHE_MS = 2000
const CACHE_MS_PER_NODE = 60
/** How long a caller waits for new figures, before it gets the last ones. */
const WAIT_MS = 1000
/** How many nodes are called at a time. */
const CALLS_AT_ONCE = 128

export class RegionSpace {
  readonly #options: RegionSpaceOptions
  #rows: { nodes: NodeId[]; shards: ShardSpace; classes: Space__Output['classes'] } | null = null
  #last: Space__Output | null = null
  #collectedMs = -Infinity
  /** Resolves when the running collection has ended, or has taken WAIT_MS. */
  #waiting: Promise<void> | null = null

  constructor(options: RegionSpaceOptions) {
    this.#options = options
    options.calls.handle(HOST_SPACE, () => options.own())
  }

  /** Resolves with null until the first figures are there. */
  async figures(): Promise<Space__Output | null> {
    const cacheMs = Math.max(CACHE_MS, this.#options.members().length * CACHE_MS_PER_NODE)
    if (this.#waiting === null && performance.now() - this.#collectedMs > cacheMs) {
      const collecting = this.#collect()
        .catch((error: unknown) => this.#options.logger.warn({ err: error }, 'the space could not be added up'))
        .finally(() => {
          this.#collectedMs = performance.now()
          this.#waiting = null
        })
      this.#waiting = waitAtMost(WAIT_MS, collecting)
    }
    await this.#waiting
    return this.#last
  }

  async #collect(): Promise<void> {
    const [hosts] = await Promise.all([this.#askHosts(), this.#askDatabase()])
    if (this.#rows === null) return
    const { nodes, shards, classes } = this.#rows
    this.#last = {
      ...divide([...hosts.values()], shards),
      classes,
      deletedUntilMs: this.#deletedUntilMs(shards),
      missingNodes: nodes.filter((nodeId) => !hosts.has(nodeId)),
    }
  }

  async #askHosts(): Promise<Map<NodeId, HostSpace>> {
    const { calls, members } = this.#options
    const alive = members().flatMap(({ nodeId, state }) => (state === 'alive' ? nodeId : []))
    const hosts = new Map<NodeId, HostSpace>()
    while (alive.length > 0)
      for (const [nodeId, space] of await calls.callEach(alive.splice(0, CALLS_AT_ONCE), HOST_SPACE, null))
        hosts.set(nodeId, space)
    return hosts
  }

  /** While the database is away, its last answer stays. */
  async #askDatabase(): Promise<void> {
    const { metadata, logger } = this.#options
    if (metadata.health().state !== 'ok') return
    try {
      const [nodes, shards] = await Promise.all([metadata.nodes.list(), metadata.space.shards()])
      this.#rows = { nodes: nodes.map(({ nodeId }) => nodeId), shards, classes: await classSpace(metadata) }
    } catch (error) {
      if (!AnvilError.is(error, 'MetadataUnavailable')) throw error
      logger.debug({ err: error }, 'the database did not say what the drives hold')
    }
  }

  /** It is rounded to a second, so that the status does not change with each look at the clock. */
  #deletedUntilMs({ lastDeletedMs, heldUntilMs }: ShardSpace): number {
    if (lastDeletedMs === 0) return 0
    const leftMs = lastDeletedMs - this.#options.restorableSinceMs()
    return Math.max(heldUntilMs, leftMs > 0 ? Math.round((Date.now() + leftMs) / 1000) * 1000 : 0)
  }
}

/** STANDARD, the defined classes, and those that hold data of an earlier definition. Empty without definitions. */
async function classSpace(metadata: RegionSpaceOptions['metadata']): Promise<Space__Output['classes']> {
  const defined = await metadata.classes.list()
  if (defined.length === 0) return []
  const held = await metadata.classes.space(defined)
  const standard = defined.find(({ name }) => name === STANDARD) ?? PLAIN_LAYOUT
  return STORAGE_CLASSES.flatMap((name) => {
    const [layout, space] = [defined.find((one) => one.name === name), held.find((one) => one.name === name)]
    if (name !== STANDARD && (layout ?? space) === undefined) return []
    const none = { objectBytes: 0, storedBytes: 0, oldBytes: 0, movingBytes: 0 }
    return { ...(space ?? none), name, layout: layoutText(layout ?? standard) }
  })
}

/** Divides the bytes of the hosts by kind. The parts add up to what the hosts have reported. */
function divide(
  hosts: readonly HostSpace[],
  { objectBytes, parityBytes, fullCopyBytes, deletedBytes, backupBytes }: ShardSpace,
): Omit<Space__Output, 'deletedUntilMs' | 'missingNodes' | 'classes'> {
  const sum = (field: keyof HostSpace): number => hosts.reduce((all, host) => all + host[field], 0)
  const held = sum('liveBytes') - sum('logBytes')
  const named = objectBytes + parityBytes + fullCopyBytes + deletedBytes + backupBytes
  // The rows also name the shards of drives that are missing.
  const present = (bytes: number): number => Math.round(named > held ? (bytes * held) / named : bytes)
  return {
    objectBytes: present(objectBytes),
    parityBytes: present(parityBytes),
    fullCopyBytes: present(fullCopyBytes),
    deletedBytes: present(deletedBytes),
    compactionBytes: sum('deadBytes'),
    mirrorBytes: present(backupBytes) + sum('logBytes'),
    aheadBytes: sum('aheadBytes'),
    overheadBytes: Math.round(Math.max(0, held - named)) + sum('indexBytes'),
    otherBytes: sum('otherBytes'),
    totalBytes: sum('totalBytes'),
  }
}
