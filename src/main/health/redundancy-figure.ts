/**
 * Computes how well the data of the region is protected now. Status, console, metrics and health checks all show this
 * same result. A drive counts as missing as soon as it cannot be read, even before its repair has begun.
 */
import type { DriveId } from '../../shared/ids.ts'
import { formatAge } from '../../shared/amounts.ts'
import type { ClassFloor, DriveRecord, MetadataPart, NodeRecord, WeakGroups } from '../metadata/contract.ts'
import type { ErasureCode } from '../placement/erasure-code.ts'
import { placesOf, sumOfRisks, type LossRisk, type ReadableDrive } from '../placement/loss-risk.ts'
import { damageOf, type Damage } from './damage.ts'

export interface RedundancyFigure extends WeakGroups {
  /** The registered drives that cannot be read. */
  absent: readonly DriveRecord[]
  damage: Damage
}

export interface RedundancyFigureOptions {
  metadata: MetadataPart<{ drives: 'list'; groups: 'belowFull'; healthTable: 'queuedBlobs' }>
  /** Drives that can be read now, on all nodes. */
  readable(): readonly ReadableDrive[]
  /** The erasure code that new objects would get without storage classes. */
  code(): ErasureCode | null
  /** The codes of the storage classes. @default none */
  floors?(): readonly ClassFloor[]
  /** Returns the risk from losing a node or a zone, for the whole region. group-risks.ts computes it. */
  risk(): LossRisk
}

/** How long the result is cached. The cache is also dropped when the set of readable drives changes. */
const CACHE_MS = 2000

export class RegionRedundancy {
  readonly #options: RedundancyFigureOptions
  #last: RedundancyFigure = {
    groups: 0,
    bytes: 0,
    blobs: 0,
    incomplete: 0,
    withoutSpare: 0,
    unreadable: 0,
    leastSpare: null,
    lostDrives: [],
    absent: [],
    damage: damageOf([], new Map()),
  }
  #asked = { view: '', ms: -Infinity }
  #asking: Promise<void> | null = null

  constructor(options: RedundancyFigureOptions) {
    this.#options = options
  }

  /** The last computed redundancy of the region. It may be stale if the database is down. */
  get last(): RedundancyFigure {
    return this.#last
  }

  /** Whether `last` was computed for the drives that can be read now. */
  get isCurrent(): boolean {
    return this.#view() === this.#asked.view
  }

  /** How many placement groups are unreadable because drives are away, or would be after one more loss. */
  get groupRisk(): LossRisk {
    return { ...this.#options.risk(), unreadable: this.#last.unreadable, nextDrive: this.#last.withoutSpare }
  }

  /** Like `groupRisk`, but a group also counts if that is true of only some of its blobs. */
  get risk(): LossRisk {
    return sumOfRisks([this.groupRisk, this.#last.damage.risk])
  }

  /**
   * Returns the redundancy of the region. Queries the database if the cached result is stale.
   * @throws AnvilError MetadataUnavailable
   */
  async refresh(): Promise<RedundancyFigure> {
    // Wait for a running query, but still check below whether a new one is needed. Drives may have changed since it
    // began.
    await this.#asking
    if (!this.isCurrent || performance.now() - this.#asked.ms > CACHE_MS)
      await (this.#asking ??= this.#ask().finally(() => (this.#asking = null)))
    return this.#last
  }

  #view(): string {
    const code = this.#options.code()
    return `${code?.k}+${code?.m} ${JSON.stringify(this.#options.floors?.())} ${this.#options
      .readable()
      .map(({ driveId }) => driveId)
      .join()}`
  }

  async #ask(): Promise<void> {
    const { metadata } = this.#options
    const [view, code, places] = [this.#view(), this.#options.code(), placesOf(this.#options.readable())]
    const floors = this.#options.floors?.()
    const absent = (await metadata.drives.list()).filter(
      ({ driveId, state }) => state === 'lost' || !places.has(driveId),
    )
    for (const { driveId } of absent) places.delete(driveId)
    const groups = await metadata.groups.belowFull(
      code,
      absent.map(({ driveId }): DriveId => driveId),
      floors,
    )
    this.#last = { ...groups, absent, damage: damageOf(await metadata.healthTable.queuedBlobs(), places) }
    this.#asked = { view, ms: performance.now() }
  }
}

export interface RepairSituation {
  figure: RedundancyFigure
  nodes: readonly NodeRecord[]
  code: ErasureCode | null
  /** Whether a repair is running. */
  isRepairing: boolean
  /** ANVIL_REPAIR_DELAY_SECS, in milliseconds. */
  delayMs: number
}

/** Tells operators what the repair of incomplete placement groups waits for. Returns '' if it waits for nothing. */
export function repairWaitsFor({ figure, nodes, code, isRepairing, delayMs }: RepairSituation): string {
  if (figure.incomplete === 0) return ''
  if (figure.leastSpare === null) return 'drives that are away: too few shards are left to rebuild from'
  if (!isRepairing && (code === null || code.m <= figure.leastSpare))
    return 'more drives: those that are left cannot protect the data better'
  const nodeAwayMs = new Map(nodes.map(({ nodeId, awayMs }) => [nodeId, awayMs]))
  const missed = figure.absent.filter(({ state, drain }) => state === 'active' && drain?.state !== 'empty')
  const paused = nodes.find((node) => node.maintenanceLeftMs > 0 && missed.some(({ nodeId }) => nodeId === node.nodeId))
  if (paused !== undefined) return `node ${paused.nodeId}, which is in maintenance`
  const waiting = missed
    .map(({ driveId, path, nodeId, awayMs }) => ({
      name: `${driveId} (${path})`,
      leftMs: delayMs - Math.max(awayMs ?? 0, nodeAwayMs.get(nodeId) ?? 0),
    }))
    .filter(({ leftMs }) => leftMs > 0)
  if (waiting.length === 0) return ''
  const drives = waiting.length === 1 ? `drive ${waiting[0]!.name}` : `${waiting.length} drives`
  const leftMs = waiting.reduce((least, one) => Math.min(least, one.leftMs), Infinity)
  return `${drives} to come back, for ${formatAge(leftMs)} at most ("anvil admin repair now" does not wait)`
}
