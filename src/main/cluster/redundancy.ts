/** Checks now and then which placement groups with data would be in danger if one more drive, node or zone were lost. */
import { filterInPieces } from '../../shared/breath.ts'
import { AnvilError } from '../../shared/errors.ts'
import type { PgId } from '../../shared/ids.ts'
import { randomPauseMs } from '../../shared/random-pause.ts'
import type { MetadataPart, PlacementGroup } from '../metadata/contract.ts'
import type { Logger } from '../../shared/logger.ts'
import { isInDanger, lossRisk, placesOf, type LossRisk, type ReadableDrive } from '../placement/loss-risk.ts'

export interface RedundancyOptions {
  metadata: MetadataPart<{ groups: 'list'; blobs: 'ofGroup' }>
  /** Drives that can be read now. */
  readable(): readonly ReadableDrive[]
  logger: Logger
  /** How many nodes check the groups. @default 1 */
  nodes?(): number
  /** How often to check whether drives have come or gone. In a large cluster, the pause is longer. @default 5 s */
  everyMs?: number
}

const EVERY_MS = 5000
/** All nodes together look at most this often, on average. */
const LOOKS_PER_SECOND = 10
/** How often all groups are checked if no drive comes or goes. The risk changes slowly then, and there are many groups. */
const LOOK_AGAIN_MS = 30_000
const NONE: LossRisk = { unreadable: [], nextDrive: [], unprotected: [], nodes: new Map(), zones: new Map() }
/** A round checks at most this many groups for data. Others count as if they had data. With more than MANY_NODES nodes, each checks fewer. */
const MAX_LOOKED_INTO = 200
const MANY_NODES = 50

export class Redundancy {
  readonly #options: RedundancyOptions
  /** Closed groups without a blob. No blob can come into them any more. */
  #empty = new Set<PgId>()
  #risk = NONE
  #lookedMs = -Infinity
  #lookedAt = ''
  #timer: NodeJS.Timeout | null = null
  #looking = Promise.resolve()
  #stopped = false

  constructor(options: RedundancyOptions) {
    this.#options = options
  }

  /** Call it when the node has met the others. Before that, all their drives seem to be away. */
  start(): void {
    this.#looking = this.#round()
  }

  /** The result of the last check. The database may have been away since. */
  get risk(): LossRisk {
    return this.#risk
  }

  async stop(): Promise<void> {
    this.#stopped = true
    if (this.#timer !== null) clearTimeout(this.#timer)
    await this.#looking
  }

  get #nodes(): number {
    return this.#options.nodes?.() ?? 1
  }

  async #round(): Promise<void> {
    try {
      await this.#look()
    } catch (error) {
      this.#options.logger.debug({ err: error }, 'the placement groups could not be checked')
    }
    if (this.#stopped) return
    // The pause is random. Otherwise, nodes that started together would always look at the same time.
    this.#timer = setTimeout(() => {
      this.#looking = this.#round()
    }, randomPauseMs({ nodes: this.#nodes, perSecond: LOOKS_PER_SECOND, leastMs: this.#options.everyMs ?? EVERY_MS }))
  }

  async #look(): Promise<void> {
    const { metadata, readable } = this.#options
    const now = readable().map(({ driveId, nodeId, zone }) => `${driveId} ${nodeId} ${zone}`).join()
    if (now === this.#lookedAt && performance.now() - this.#lookedMs < LOOK_AGAIN_MS) return
    const all = await metadata.groups.list()
    const drives = readable()
    const places = placesOf(drives)
    const before = this.#empty
    this.#empty = new Set()
    const endangered = await filterInPieces(all, (group) => {
      if (before.has(group.id)) this.#empty.add(group.id)
      else return isInDanger(group, places)
      return false
    })
    const most = MAX_LOOKED_INTO * Math.min(1, MANY_NODES / this.#nodes)
    const held: PlacementGroup[] = []
    for (const [looked, group] of endangered.entries()) if (looked >= most || (await this.#holdsData(group))) held.push(group)
    this.#risk = lossRisk(held, drives)
    this.#lookedAt = now
    this.#lookedMs = performance.now()
  }

  async #holdsData(group: PlacementGroup): Promise<boolean> {
    try {
      if ((await this.#options.metadata.blobs.ofGroup(group.id, null, 1)).length > 0) return true
    } catch (error) {
      // One of several databases is away. What it knows counts as if it held data.
      if (AnvilError.is(error, 'MetadataUnavailable')) return true
      throw error
    }
    if (group.state === 'closed') this.#empty.add(group.id)
    return false
  }
}
