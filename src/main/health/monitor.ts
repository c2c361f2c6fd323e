/** Keeps the verdict of a running node up to date. README.md has the overview and the rules. */
import { waitAtMost } from '../../shared/concurrency/timeout.ts'
import type { NodeId } from '../../shared/ids.ts'
import { monotonicMs } from '../../shared/monotonic.ts'
import { Names } from '../../shared/text/names.ts'
import { callKind, type NodeCalls } from '../cluster/calls.ts'
import { pauseAmong } from '../tasks/background.ts'
import { kindOf, type CheckName } from './catalogue.ts'
import { unreachedOf } from './checks/nodes.ts'
import type { Finding, HealthFacts, LiveFacts, NodeReport, Standing } from './facts.ts'
import type { Redundancy } from './group-risks.ts'
import { canServe, hasDatabase, probesOf, type Probes } from './probes.ts'
import { Readiness, type PeerStanding } from './readiness.ts'
import type { RegionRedundancy } from './redundancy-figure.ts'
import { RegionReader, type RegionReaderOptions } from './region-reader.ts'
import { findingsOf, verdictOf, type Verdict } from './verdict.ts'

export interface HealthMonitorOptions extends RegionReaderOptions {
  live(): LiveFacts
  redundancy: RegionRedundancy
  risks: Pick<Redundancy, 'isCurrent'>
  calls: Pick<NodeCalls, 'handle' | 'callEach'>
  /** Whether the region has no background work, and nothing has changed for a while. */
  isQuiet(): boolean
  /** Brings the facts up to date that other parts of the node only look at now and then. It does not fail. */
  refreshLive(): Promise<void>
  /** Like `refreshLive`, for what needs no database. It does not fail. */
  refreshInOutage?(): Promise<void>
}

export interface HealthNow {
  facts: HealthFacts
  findings: Finding[]
  names: Names
  verdict: Verdict
}

const STANDING = callKind<null, PeerStanding>('health/standing', 1000)
/** How many peers a node without a database asks. */
const ASKED_PEERS = 3

const TICK_MS = 1000
/**
 * The pauses between two exchanges of reports. They are short while a node cannot serve, or is not reached. The first
 * report of any node ends the quiet of the region (rule `quiet-region`).
 */
const EXCHANGE_MS = { urgent: 1000, usual: 5000, quiet: 30_000 }
/** The pauses between two looks at the data, unless drives come or go. */
const DATA_MS = { busy: 5000, quiet: 30_000 }
/** An operator who asks gets figures that are at most this old, and waits at most that long for them. */
const FRESH_MS = 2000
const REFRESH_TIMEOUT_MS = 5000
/** A node that has just started, or is busy, may be silent for a moment. */
const SILENT_MS = 3000
/** Nodes notice the loss of the global or a further database at different times. All have noticed it after this time. */
const NOTICED_BY_ALL_MS = 20_000
const MAX_REPORTED = { findings: 40, unreached: 32 }

export class HealthMonitor {
  readonly #options: HealthMonitorOptions
  readonly #reader: RegionReader
  readonly #readiness = new Readiness()
  #silentSinceMs = new Map<NodeId, number>()
  #timer: NodeJS.Timeout | undefined
  #exchanging: Promise<void> | null = null
  #readingData: Promise<void> | null = null
  #isAskingPeers = false
  #allDatabasesMs = monotonicMs()
  #exchanged = { ms: Number.NEGATIVE_INFINITY, spread: 0, report: '', hasFailed: false }
  #dataReadMs = Number.NEGATIVE_INFINITY
  #probes: Probes | null = null
  #logged = new Set<CheckName>()

  constructor(options: HealthMonitorOptions) {
    this.#options = options
    this.#reader = new RegionReader(options)
    options.calls.handle(STANDING, () => {
      if (this.#timer !== undefined) void this.#exchange()
      const [facts, nowMs] = [this.#facts(), monotonicMs()]
      const answeredAgoMs = hasDatabase(facts) ? nowMs - this.#reader.answeredMs : this.#readiness.heardAgoMs(nowMs)
      return { answeredAgoMs, isServing: facts.isServing }
    })
  }

  /** Call it after the node has found its peers. Before that, all of them would seem to be away. */
  async start(): Promise<void> {
    this.#timer = setInterval(() => this.#tick(), TICK_MS)
    await this.refresh()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  get names(): Names {
    return new Names([...this.#reader.facts.nodes, ...this.#reader.removed], this.#reader.facts.drives)
  }

  /** The answers to the probes, as of the last `look`. */
  get probes(): Probes {
    return this.#probes ?? this.look()
  }

  /** Runs the checks on what is known, logs those that have begun or ended, and returns the answers to the probes. */
  look(): Probes {
    const facts = this.#facts()
    const findings = findingsOf(facts)
    if (this.#timer !== undefined && !facts.isStopping) this.#log(findings)
    return (this.#probes = probesOf(facts, findings, this.#readiness.givesWay && !this.#standing(facts).canServe))
  }

  /** Runs the checks on what is known. It asks nobody. */
  now(): HealthNow {
    const facts = this.#facts()
    const findings = findingsOf(facts)
    const { names } = this
    const isAwayForAll = facts.databaseAway !== '' && !this.#readiness.givesWay
    return { facts, findings, names, verdict: verdictOf(findings, names, isAwayForAll) }
  }

  /** Like `now`, but reads the database first, unless that is away or was read within `freshMs`. */
  async refresh(freshMs = FRESH_MS): Promise<HealthNow> {
    if (hasDatabase(this.#facts())) await waitAtMost(REFRESH_TIMEOUT_MS, this.#readAll(monotonicMs() - freshMs))
    else await this.#options.refreshInOutage?.()
    return this.now()
  }

  /** Returns those of these nodes that do not say that they serve. */
  async notServing(nodeIds: readonly NodeId[]): Promise<NodeId[]> {
    const said = await this.#options.calls.callEach(nodeIds, STANDING, null)
    return nodeIds.filter((nodeId) => said.get(nodeId)?.isServing !== true)
  }

  async #readAll(sinceMs: number): Promise<void> {
    // A read that runs now may have begun too early.
    await Promise.all([this.#exchanging, this.#readingData])
    const known = new Set<string>(this.#reader.facts.nodes.map(({ nodeId }) => nodeId))
    const hasNewNode = this.#options.live().reachable.some(({ nodeId }) => !known.has(nodeId))
    const isOutdated = hasNewNode || !this.#options.redundancy.isCurrent
    if (isOutdated || this.#reader.answeredMs < sinceMs) await this.#exchange()
    if (isOutdated || this.#dataReadMs < sinceMs) await this.#readData()
  }

  #facts(): HealthFacts {
    const { self, redundancy, risks } = this.#options
    const live = this.#options.live()
    const { facts: region, reports, stalledMs } = this.#reader
    return {
      ...live,
      ...region,
      self,
      silent: this.#silent(live),
      reports,
      stalledMs,
      figure: redundancy.last,
      risk: redundancy.groupRisk,
      isCurrent: { figure: redundancy.isCurrent, risk: risks.isCurrent },
    }
  }

  #silent({ members, answers }: LiveFacts): Set<NodeId> {
    const nowMs = monotonicMs()
    const gone = new Set(
      members.filter(({ state }) => state === 'dead' || state === 'left').map(({ nodeId }) => nodeId),
    )
    const quiet = this.#reader.facts.nodes.filter(({ nodeId }) => !answers(nodeId))
    this.#silentSinceMs = new Map(quiet.map(({ nodeId }) => [nodeId, this.#silentSinceMs.get(nodeId) ?? nowMs]))
    const isSilent = (nodeId: NodeId): boolean =>
      gone.has(nodeId) || nowMs - this.#silentSinceMs.get(nodeId)! >= SILENT_MS
    return new Set(
      quiet.filter(({ nodeId, lease }) => lease !== 'held' || isSilent(nodeId)).map(({ nodeId }) => nodeId),
    )
  }

  #tick(): void {
    const facts = this.#facts()
    const nowMs = monotonicMs() + TICK_MS / 2
    const nodes = facts.nodes.length
    if (standingOf(facts).databasesAway === 0) this.#allDatabasesMs = nowMs
    this.#readiness.note(this.#standing(facts).canServe, monotonicMs())
    if (!hasDatabase(facts) && nodes > 1) void this.#askPeers(facts)
    const { ms, spread, report, hasFailed } = this.#exchanged
    const own = reportOf(facts)
    const hasNews = summaryOf(own) !== report
    const isQuiet = this.#options.isQuiet()
    const pauseMs = isQuiet && own === null && facts.reports.size === 0 ? EXCHANGE_MS.quiet : exchangePauseMs(facts)
    if (hasFailed || nowMs - ms >= Math.max(spread, hasNews ? 0 : pauseMs)) void this.#exchange()
    const dataPauseMs = facts.isCurrent.figure ? DATA_MS[isQuiet ? 'quiet' : 'busy'] : 0
    if (hasDatabase(facts) && nowMs - this.#dataReadMs >= Math.max(spread, dataPauseMs)) void this.#readData()
  }

  #exchange(): Promise<void> {
    return (this.#exchanging ??= this.#exchangeOnce().finally(() => (this.#exchanging = null)))
  }

  async #exchangeOnce(): Promise<void> {
    const facts = this.#facts()
    const own = reportOf(facts)
    // In a large cluster, each node asks less often, so that the load on the database stays the same.
    const spread = pauseAmong(facts.nodes.length, 0)
    this.#exchanged = { ms: monotonicMs(), spread, report: summaryOf(own), hasFailed: false }
    const validMs = 2 * Math.max(spread, exchangePauseMs(facts)) + SILENT_MS
    this.#exchanged.hasFailed = !(await this.#reader.exchange(own, validMs))
    const now = this.#facts()
    if (!this.#exchanged.hasFailed && hasDatabase(now))
      this.#readiness.seeReports(this.#standing(now), [...this.#reader.reports.values()])
  }

  #standing(facts: HealthFacts): Standing {
    const standing = standingOf(facts)
    const isRecent = monotonicMs() - this.#allDatabasesMs < NOTICED_BY_ALL_MS
    return isRecent ? { ...standing, canServe: canServe(facts) } : standing
  }

  #readData(): Promise<void> {
    const read = async (): Promise<void> => {
      this.#dataReadMs = monotonicMs()
      await Promise.all([this.#reader.readData(), this.#options.refreshLive()])
    }
    return (this.#readingData ??= read().finally(() => (this.#readingData = null)))
  }

  async #askPeers({ nodes, self, answers }: HealthFacts): Promise<void> {
    if (this.#isAskingPeers) return
    this.#isAskingPeers = true
    const peers = nodes.map(({ nodeId }) => nodeId).filter((nodeId) => nodeId !== self && answers(nodeId))
    // Each node asks those that follow it, so that no node is asked by all.
    const asked = [...peers.filter((one) => one > self), ...peers.filter((one) => one < self)].slice(0, ASKED_PEERS)
    const askedMs = monotonicMs()
    const said = await this.#options.calls.callEach(asked, STANDING, null)
    if (!hasDatabase(this.#facts())) this.#readiness.seePeers([...said.values()], askedMs)
    this.#isAskingPeers = false
  }

  #log(findings: readonly Finding[]): void {
    const { logger } = this.#options
    const failing = Map.groupBy(findings, ({ check }) => check)
    for (const [check, [first]] of failing) {
      if (this.#logged.has(check)) continue
      logger[kindOf(check).severity === 'notice' ? 'info' : 'warn']({ check, node: first!.from }, first!.text)
    }
    for (const check of this.#logged)
      if (!failing.has(check)) logger.info({ check }, `health check ${check} passes again`)
    this.#logged = new Set(failing.keys())
  }
}

function standingOf(facts: HealthFacts): Standing {
  const databasesAway = facts.own.filter(({ check }) => /^(global|further)-database-away$/.test(check)).length
  return { canServe: canServe(facts) && databasesAway === 0, drives: facts.reachable.length, databasesAway }
}

const isUrgent = ({ canServe: serves, unreached }: Pick<NodeReport, 'canServe' | 'unreached'>): boolean =>
  !serves || unreached.length > 0

const exchangePauseMs = (facts: HealthFacts): number =>
  [{ ...standingOf(facts), unreached: unreachedOf(facts) }, ...facts.reports.values()].some(isUrgent)
    ? EXCHANGE_MS.urgent
    : EXCHANGE_MS.usual

/** A node without a problem reports only to show that it runs and serves, when another node needs to know that. */
function reportOf(facts: HealthFacts): NodeReport | null {
  const report: NodeReport = {
    ...standingOf(facts),
    findings: facts.own.slice(0, MAX_REPORTED.findings),
    unreached: unreachedOf(facts).slice(0, MAX_REPORTED.unreached),
    addressFixedBy: facts.addressFixedBy,
  }
  const isAsked = [...facts.reports.values()].some((other) => !other.canServe || other.unreached.includes(facts.self))
  const isNeeded = isUrgent(report) || report.findings.length > 0 || isAsked
  return isNeeded && facts.nodes.length > 1 && !facts.isStopping ? report : null
}

/** What must be told at once when it changes. The texts may wait, because their figures change all the time. */
const summaryOf = (report: NodeReport | null): string =>
  JSON.stringify(report && { ...report, findings: report.findings.map(({ check, subject }) => [check, subject]) })
