/**
 * Checks periodically which placement groups with data would be in danger if one more drive, node or zone were lost.
 * Each node checks only its own part of the groups. It then adds the results that the other nodes have reported
 * (rule `own-share`).
 */
import { eachInSlices } from '../../shared/time-slices.ts'
import { AnvilError } from '../../shared/errors.ts'
import type { NodeId, PgId } from '../../shared/ids.ts'
import { randomPauseMs } from '../../shared/random-pause.ts'
import type { Partition, MetadataPart, PlacementGroup } from '../metadata/contract.ts'
import type { Logger } from '../../shared/logger.ts'
import { placesOf, riskOf, sumOfRisks, type LossRisk, type ReadableDrive } from '../placement/loss-risk.ts'

export interface RedundancyOptions {
  metadata: MetadataPart<{ groups: 'ofPartition'; blobs: 'hasReferenced'; partitionReports: 'exchange' }>
  /** Drives that can be read now. */
  readable(): readonly ReadableDrive[]
  logger: Logger
  self: NodeId
  /** The nodes that answer, including this one. */
  nodes(): readonly NodeId[]
  /** Returns the part of the placement groups that this node checks. */
  partition(): Partition
  /** How often to check whether drives have come or gone. In a large cluster, the pause is longer. @default 5 s */
  everyMs?: number
}

const EVERY_MS = 5000
/** How many checks per second all nodes together run at most, on average. */
const CHECKS_PER_SECOND = 10
/** How often the placement groups are checked while the set of drives and nodes stays the same. */
const RECHECK_MS = 30_000
/**
 * After a drive or node comes or goes, the placement groups are checked this many times at the short interval
 * (`everyMs`). Each node's result includes the reports of the other nodes, and those need time to notice the change.
 */
const CHECKS_AFTER_CHANGE = 4
/**
 * A placement group that is at risk matters only if it holds data. Finding that out takes one query per group. One
 * check stops asking when it has found MAX_DATA_QUERIES groups with data, or MAX_EMPTY_QUERIES without. It assumes that
 * the remaining groups hold data. With more than MANY_NODES nodes, the limits for each node shrink, so that the totals
 * for all nodes stay the same.
 */
const MAX_DATA_QUERIES = 200
/** Uploads open up to 512 groups of each storage class ahead of need. */
const MAX_EMPTY_QUERIES = 4096
const MANY_NODES = 50

export class Redundancy {
  readonly #options: RedundancyOptions
  /**
   * The closed placement groups that are known to hold only garbage. They need no further checks, because a closed group
   * gets no new blobs.
   */
  #empty = new Set<PgId>()
  #risk = sumOfRisks([])
  #checkedMs = -Infinity
  #checkedView = ''
  #checksLeft = 0
  #timer: NodeJS.Timeout | null = null
  #checking = Promise.resolve()
  #stopped = false

  constructor(options: RedundancyOptions) {
    this.#options = options
  }

  /**
   * Starts the checks. Call it after the node has found its peers. Before that, the drives of all peers would seem to
   * be missing.
   */
  start(): void {
    this.#checking = this.#round()
  }

  /** The result of the last check. It may be stale if the database is down. */
  get risk(): LossRisk {
    return this.#risk
  }

  /** Whether `risk` is for the drives that can be read now. It takes two checks, because it includes other nodes' results. */
  get isCurrent(): boolean {
    return this.#checkedView === this.#view() && this.#checksLeft <= CHECKS_AFTER_CHANGE - 2
  }

  async stop(): Promise<void> {
    this.#stopped = true
    if (this.#timer !== null) clearTimeout(this.#timer)
    await this.#checking
  }

  get #nodes(): number {
    return this.#options.nodes().length
  }

  #view(): string {
    const { readable, nodes } = this.#options
    return [...nodes(), ...readable().map(({ driveId, nodeId, zone }) => `${driveId} ${nodeId} ${zone}`)].join()
  }

  async #round(): Promise<void> {
    try {
      await this.#check()
    } catch (error) {
      this.#options.logger.debug({ err: error }, 'the placement groups could not be checked')
    }
    if (this.#stopped) return
    // The pause is random. Otherwise, nodes that started together would always check at the same time.
    this.#timer = setTimeout(
      () => {
        this.#checking = this.#round()
      },
      randomPauseMs({ nodes: this.#nodes, perSecond: CHECKS_PER_SECOND, leastMs: this.#options.everyMs ?? EVERY_MS }),
    )
  }

  async #check(): Promise<void> {
    const { metadata } = this.#options
    const now = this.#view()
    if (now !== this.#checkedView) this.#checksLeft = CHECKS_AFTER_CHANGE
    this.#checkedView = now
    const isDue = this.#checksLeft > 0 || performance.now() - this.#checkedMs >= RECHECK_MS
    if (!isDue) return
    const risks = await this.#risksOfPartition()
    this.#risk = sumOfRisks(
      await metadata.partitionReports.exchange('risk', this.#options, risks.length === 0 ? null : sumOfRisks(risks)),
    )
    this.#checksLeft = Math.max(0, this.#checksLeft - 1)
    this.#checkedMs = performance.now()
  }

  /**
   * Checks this node's share of the placement groups. Returns an entry for each group with data that is unreadable, or
   * would be after the loss of one more drive, node or zone.
   */
  async #risksOfPartition(): Promise<Partial<LossRisk>[]> {
    const { metadata, readable, partition } = this.#options
    const groups = await metadata.groups.ofPartition(partition())
    const places = placesOf(readable())
    const before = this.#empty
    this.#empty = new Set()
    const endangered: { group: PlacementGroup; risk: Partial<LossRisk> }[] = []
    await eachInSlices(groups, (group) => {
      if (before.has(group.id)) return void this.#empty.add(group.id)
      const risk = riskOf(group, places)
      if (risk !== null) endangered.push({ group, risk })
    })
    const share = Math.min(1, MANY_NODES / this.#nodes)
    const risks: Partial<LossRisk>[] = []
    for (const [looked, { group, risk }] of endangered.entries()) {
      const mayAsk = risks.length < MAX_DATA_QUERIES * share && looked - risks.length < MAX_EMPTY_QUERIES * share
      if (!mayAsk || (await this.#holdsData(group))) risks.push(risk)
    }
    return risks
  }

  async #holdsData(group: PlacementGroup): Promise<boolean> {
    try {
      if (await this.#options.metadata.blobs.hasReferenced(group.id)) return true
    } catch (error) {
      // The database of this placement group is down. To be safe, assume that the group holds data.
      if (AnvilError.is(error, 'MetadataUnavailable')) return true
      throw error
    }
    if (group.state === 'closed') this.#empty.add(group.id)
    return false
  }
}
