/**
 * Computes how well the data of the region is protected now. Status, console, metrics and health checks all show this
 * same result. A drive counts as missing as soon as it cannot be read, even before its repair has begun.
 */
import type { DriveId } from '../../shared/ids.ts'
import { formatAge } from '../../shared/amounts.ts'
import type { DriveRecord, MetadataPart, NodeRecord, WeakGroups } from '../metadata/contract.ts'
import type { ErasureCode } from '../placement/erasure-code.ts'
import type { LossRisk } from '../placement/loss-risk.ts'

export interface RedundancyFigure extends WeakGroups {
  /** The registered drives that cannot be read. */
  absent: readonly DriveRecord[]
}

export interface RedundancyFigureOptions {
  metadata: MetadataPart<{ drives: 'list'; groups: 'belowFull' }>
  /** Drives that can be read now, on all nodes. */
  readable(): readonly { driveId: string }[]
  /** The erasure code of new objects. */
  code(): ErasureCode | null
  /** Returns the risk from losing a node or a zone, for the whole region. redundancy.ts computes it. */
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

  /** How many placement groups are unreadable now, or would be if one more drive, node or zone were lost. */
  get risk(): LossRisk {
    return { ...this.#options.risk(), unreadable: this.#last.unreadable, nextDrive: this.#last.withoutSpare }
  }

  /**
   * Returns the redundancy of the region. Queries the database if the cached result is stale.
   * @throws AnvilError MetadataUnavailable
   */
  async refresh(): Promise<RedundancyFigure> {
    // Wait for a running query, but still check below whether a new one is needed. Drives may have changed since it
    // began.
    await this.#asking
    const readable = new Set(this.#options.readable().map(({ driveId }) => driveId))
    const code = this.#options.code()
    const view = `${code?.k}+${code?.m} ${[...readable].join()}`
    if (view !== this.#asked.view || performance.now() - this.#asked.ms > CACHE_MS) {
      await (this.#asking ??= this.#ask(readable, code, view).finally(() => (this.#asking = null)))
    }
    return this.#last
  }

  async #ask(readable: ReadonlySet<string>, code: ErasureCode | null, view: string): Promise<void> {
    const { metadata } = this.#options
    const absent = (await metadata.drives.list()).filter(
      ({ driveId, state }) => state === 'lost' || !readable.has(driveId),
    )
    this.#last = {
      ...(await metadata.groups.belowFull(
        code,
        absent.map(({ driveId }): DriveId => driveId),
      )),
      absent,
    }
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
  const waiting = figure.absent
    .filter(({ state, drain }) => state === 'active' && drain?.state !== 'empty')
    .map(({ path, nodeId, awayMs }) => ({ path, leftMs: delayMs - Math.max(awayMs ?? 0, nodeAwayMs.get(nodeId) ?? 0) }))
    .filter(({ leftMs }) => leftMs > 0)
  if (waiting.length === 0) return ''
  const drives = waiting.length === 1 ? `drive ${waiting[0]!.path}` : `${waiting.length} drives`
  const leftMs = waiting.reduce((least, one) => Math.min(least, one.leftMs), Infinity)
  return `${drives} to come back, for ${formatAge(leftMs)} at most ("anvil admin repair now" does not wait)`
}
