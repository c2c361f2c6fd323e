/**
 * Checks now and then which placement groups with data would be in danger if one more drive, node or zone were lost.
 * Each node checks its own partition of the groups, and adds what the others have found in theirs (rule `own-share`).
 */
import { eachInSlices } from '../../shared/time-slices.ts'
import { AnvilError } from '../../shared/errors.ts'
import type { NodeId, PgId } from '../../shared/ids.ts'
import { randomPauseMs } from '../../shared/random-pause.ts'
import type { Partition, MetadataPart, PlacementGroup } from '../metadata/contract.ts'
import type { Logger } from '../../shared/logger.ts'
import { placesOf, riskOf, sumOfRisks, type LossRisk, type ReadableDrive } from '../placement/loss-risk.ts'

export interface RedundancyOptions {
  metadata: MetadataPart<{ groups: 'ofPartition'; blobs: 'ofGroup'; partitionReports: 'exchange' }>
  /** Drives that can be read now. */
  readable(): readonly ReadableDrive[]
  logger: Logger
  self: NodeId
  /** Nodes that answer, this one among them. */
  nodes(): readonly NodeId[]
  share(): Partition
  /**
   * Brings the figure of the whole region up to date (redundancy-figure.ts). true: groups lack members, so it may
   * change soon.
   */
  refresh?(): Promise<boolean>
  /** How often to check whether drives have come or gone. In a large cluster, the pause is longer. @default 5 s */
  everyMs?: number
}

const EVERY_MS = 5000
/** All nodes together look at most this often, on average. */
const LOOKS_PER_SECOND = 10
/** How often the groups are checked if no drive or node comes or goes. The risk changes slowly then. */
const LOOK_AGAIN_MS = 30_000
/**
 * After a change, this many rounds in a row look. By the last one, the other nodes have noticed the change, too, and
 * have reported.
 */
const LOOKS_AFTER_CHANGE = 4
/**
 * A round checks at most this many groups for data. Others count as if they had data. With more than MANY_NODES nodes,
 * each checks fewer.
 */
const MAX_LOOKED_INTO = 200
const MANY_NODES = 50

export class Redundancy {
  readonly #options: RedundancyOptions
  /** Closed groups without a blob. No blob can come into them any more. */
  #empty = new Set<PgId>()
  #risk = sumOfRisks([])
  #lookedMs = -Infinity
  #lookedAt = ''
  #looksLeft = 0
  #isIncomplete = false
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
    return this.#options.nodes().length
  }

  async #round(): Promise<void> {
    try {
      await this.#look()
    } catch (error) {
      this.#options.logger.debug({ err: error }, 'the placement groups could not be checked')
    }
    if (this.#stopped) return
    // The pause is random. Otherwise, nodes that started together would always look at the same time.
    this.#timer = setTimeout(
      () => {
        this.#looking = this.#round()
      },
      randomPauseMs({ nodes: this.#nodes, perSecond: LOOKS_PER_SECOND, leastMs: this.#options.everyMs ?? EVERY_MS }),
    )
  }

  async #look(): Promise<void> {
    const { metadata, readable, nodes } = this.#options
    const now = [...nodes(), ...readable().map(({ driveId, nodeId, zone }) => `${driveId} ${nodeId} ${zone}`)].join()
    if (now !== this.#lookedAt) this.#looksLeft = LOOKS_AFTER_CHANGE
    this.#lookedAt = now
    const isDue = this.#looksLeft > 0 || performance.now() - this.#lookedMs >= LOOK_AGAIN_MS
    if (isDue || this.#isIncomplete) this.#isIncomplete = (await this.#options.refresh?.()) ?? false
    if (!isDue) return
    const risks = await this.#risksOfPartition()
    this.#risk = sumOfRisks(
      await metadata.partitionReports.exchange('risk', this.#options, risks.length === 0 ? null : sumOfRisks(risks)),
    )
    this.#looksLeft = Math.max(0, this.#looksLeft - 1)
    this.#lookedMs = performance.now()
  }

  /** One for each group in danger. */
  async #risksOfPartition(): Promise<Partial<LossRisk>[]> {
    const { metadata, readable, share } = this.#options
    const groups = await metadata.groups.ofPartition(share())
    const places = placesOf(readable())
    const before = this.#empty
    this.#empty = new Set()
    const endangered: { group: PlacementGroup; risk: Partial<LossRisk> }[] = []
    await eachInSlices(groups, (group) => {
      if (before.has(group.id)) return void this.#empty.add(group.id)
      const risk = riskOf(group, places)
      if (risk !== null) endangered.push({ group, risk })
    })
    const most = MAX_LOOKED_INTO * Math.min(1, MANY_NODES / this.#nodes)
    const risks: Partial<LossRisk>[] = []
    for (const [looked, { group, risk }] of endangered.entries())
      if (looked >= most || (await this.#holdsData(group))) risks.push(risk)
    return risks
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
