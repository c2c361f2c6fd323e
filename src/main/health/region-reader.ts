/** Reads what the health checks need from the database, and exchanges the reports of the nodes through it. */
import { AnvilError } from '../../shared/errors.ts'
import type { NodeId } from '../../shared/ids.ts'
import type { Logger } from '../../shared/logger.ts'
import { monotonicMs } from '../../shared/monotonic.ts'
import type { NamedNode } from '../../shared/text/names.ts'
import type { MetadataPart } from '../metadata/contract.ts'
import type { NodeReport, RegionFacts } from './facts.ts'
import type { RegionRedundancy } from './redundancy-figure.ts'

export interface RegionReaderOptions {
  self: NodeId
  metadata: MetadataPart<{
    healthTable: 'report' | 'reports' | 'removalHolds'
    nodes: 'list' | 'names'
    drives: 'list'
  }>
  redundancy: Pick<RegionRedundancy, 'refresh'>
  logger: Logger
}

export type ReadReport = NodeReport & {
  /** Whether its node has written it since the read before. */
  isRenewed: boolean
}

/** The database counts as slow if it takes this long for the few short queries of `exchange`. */
const STALL_MS = 4000
/** Reports are forgotten if they could not be read again for this long. */
const KEPT_MS = 15_000

export class RegionReader {
  facts: RegionFacts = {
    nodes: [],
    drives: [],
    holds: { slots: [], standbys: [], oldTransaction: null, exportLeftMs: 0 },
  }
  /** The removed nodes, if the status may have to name one. */
  removed: readonly NamedNode[] = []
  /** When the last exchange began that has succeeded, by `monotonicMs`. */
  answeredMs = Number.NEGATIVE_INFINITY
  readonly #options: RegionReaderOptions
  #reports = new Map<NodeId, ReadReport & { untilMs: number }>()
  /** When the first exchange began that has not succeeded. */
  #askedMs: number | null = null
  /** An earlier process of this node may have left a report. */
  #isStored = true

  constructor(options: RegionReaderOptions) {
    this.#options = options
  }

  get reports(): ReadonlyMap<NodeId, ReadReport> {
    return this.#askedMs !== null && monotonicMs() - this.#askedMs > KEPT_MS ? new Map() : this.#reports
  }

  /** For how long the database has not answered, once that is unusual. Otherwise 0. */
  get stalledMs(): number {
    const waitedMs = this.#askedMs === null ? 0 : monotonicMs() - this.#askedMs
    return waitedMs < STALL_MS ? 0 : waitedMs
  }

  /** Stores this node's report, and reads those of the others and the list of nodes. Returns false if that fails. */
  exchange(own: NodeReport | null, validMs: number): Promise<boolean> {
    const { self, metadata } = this.#options
    const beganMs = monotonicMs()
    this.#askedMs ??= beganMs
    return this.#attempt(async () => {
      if (own !== null || this.#isStored) await this.#store(own, validMs)
      const nodes = await metadata.nodes.list()
      const others = new Set(nodes.filter(({ lease }) => lease !== 'released').map(({ nodeId }) => nodeId))
      others.delete(self)
      const stored = others.size === 0 ? [] : await metadata.healthTable.reports()
      this.#reports = new Map(
        stored
          .filter(({ nodeId }) => others.has(nodeId))
          .map(({ nodeId, report, untilMs }) => {
            const isRenewed = this.#reports.get(nodeId)?.untilMs !== untilMs
            return [nodeId, { ...(JSON.parse(report) as NodeReport), untilMs, isRenewed }]
          }),
      )
      this.facts = { ...this.facts, nodes }
      this.answeredMs = beganMs
      this.#askedMs = null
    })
  }

  /** Reads the drives and the state of the data. Returns false if that fails. */
  readData(): Promise<boolean> {
    const { metadata, redundancy } = this.#options
    return this.#attempt(async () => {
      const { lostDrives } = await redundancy.refresh()
      const named = lostDrives.length === 0 ? [] : (await metadata.nodes.names()).nodes
      this.removed = named.filter(({ isRemoved }) => isRemoved === true)
      const drives = await metadata.drives.list()
      const holds = await metadata.healthTable.removalHolds()
      this.facts = { ...this.facts, drives, holds }
    })
  }

  async #store(own: NodeReport | null, validMs: number): Promise<void> {
    const { self, metadata, logger } = this.#options
    this.#isStored = true
    try {
      await metadata.healthTable.report(self, own && JSON.stringify(own), validMs)
      this.#isStored = own !== null
    } catch (error) {
      // A database that is read-only or full can still be read.
      logger.debug({ err: error }, 'the health report of this node was not stored')
    }
  }

  /** A database that is away is itself a finding, so only other failures are worth a warning. */
  async #attempt(work: () => Promise<void>): Promise<boolean> {
    try {
      await work()
      return true
    } catch (error) {
      const level = AnvilError.is(error, 'MetadataUnavailable') ? 'debug' : 'warn'
      this.#options.logger[level]({ err: error }, 'the health checks could not read the database')
      return false
    }
  }
}
