/** Compares the verdict of the health checks with what the campaign knows that it has broken. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { HealthCheck__Output as Check } from '../../src/main/grpc/generated/anvil/v1/HealthCheck.ts'
import { checksOf, faultsIn, VERDICT_MS } from '../support/verdict.ts'
import type { Fault, Planned } from './faults/fault.ts'
import type { Stage } from './stage.ts'
import { claimedRisk, hasObjectAtRisk, unnamedOutage } from './status-rules.ts'

/** What the verdict must say: one of these checks, about each of these nodes. */
export interface Expected {
  checks: readonly string[]
  about?: readonly number[]
  /** Nodes that cannot know it. */
  blind?: readonly number[]
}

interface Episode {
  fault: Fault
  nodes: readonly number[]
  endedMs: number
}

const LOOK_MS = 1000
const SAMPLE_MS = 3000
const ANSWER_MS = 8000
const OF_DATABASES = /database|^metadata-|^removal-/
const OF_A_HOST = new Set(['node-down', 'node-unreachable', 'drive-down', 'drive-full'])
/** No fault of the campaign causes these. */
const NEVER = new Set(['clock-skew', 'encryption-key', 'events-waiting', 'data-not-redundant'])

export const hostName = (index: number): string => `node${index}`
const nodeOf = (subject: string): number => Number(/^node(\d+)/.exec(subject)?.[1])

export class Verdicts {
  /** While true, a fault lasts until all nodes have named it. */
  insists = false
  readonly counts = { named: 0, clean: 0, samples: 0, slowestNamedMs: 0, slowestCleanMs: 0 }
  readonly #stage: Stage
  readonly #episodes: Episode[] = []
  /** For each node: what its last sample had without a cause. */
  readonly #unexplained = new Map<number, string[]>()
  /** For each node: the rules that its last sample has broken. */
  readonly #brokenRules = new Map<number, number[]>()
  #belowFullMs = -Infinity
  #atRiskMs = -Infinity
  #timer: NodeJS.Timeout | undefined

  constructor(stage: Stage) {
    this.#stage = stage
  }

  /** From now on, whatever a node says must have a cause. */
  watch(): void {
    let turn = 0
    this.#timer = setInterval(() => {
      const { answering } = this.#stage
      for (const node of [answering[0], answering[1 + (Math.floor(turn++ / 4) % Math.max(1, answering.length - 1))]])
        if (node !== undefined) void this.#sample(node)
    }, SAMPLE_MS)
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  /** Returns a function that notes the end of the fault. */
  begins(fault: Fault, { nodes }: Planned): () => void {
    const episode = { fault, nodes, endedMs: Infinity }
    this.#episodes.push(episode)
    return () => (episode.endedMs = performance.now())
  }

  /** Lets a fault last for `ms`, or until it is named if the campaign insists. */
  async endure(ms: number, expected: Expected): Promise<void> {
    await Promise.all([sleep(ms), this.insists ? this.#untilNamed(expected) : null])
  }

  /** Call it when the fault is over and everything is repaired. */
  async untilClean(after: string): Promise<void> {
    const tookMs = await this.#untilEach(
      this.#stage.all,
      (checks) => faultsIn(checks).length === 0,
      `not clean after ${after}`,
      'a false verdict',
    )
    this.counts.clean++
    this.counts.slowestCleanMs = Math.max(this.counts.slowestCleanMs, tookMs)
  }

  async #untilNamed({ checks: names, about = [], blind = [] }: Expected): Promise<void> {
    const asked = this.#stage.answering.filter((node) => !blind.includes(node))
    if (asked.length === 0) return
    const isNamed = (checks: readonly Check[]): boolean => {
      const found = checks.filter(({ name }) => names.includes(name))
      const subjects = found.flatMap(({ subjects: all }) => all.map(nodeOf))
      return found.length > 0 && about.every((node) => subjects.includes(node))
    }
    const tookMs = await this.#untilEach(
      asked,
      isNamed,
      `no ${names.join(' or ')} about [${about.join()}]`,
      'a missing verdict',
    )
    this.counts.named++
    this.counts.slowestNamedMs = Math.max(this.counts.slowestNamedMs, tookMs)
  }

  async #untilEach(
    nodes: readonly number[],
    holds: (checks: Check[]) => boolean,
    what: string,
    kind: string,
  ): Promise<number> {
    const beganMs = performance.now()
    await Promise.all(
      nodes.map(async (node) => {
        for (; ; await sleep(LOOK_MS)) {
          const isLate = performance.now() - beganMs > VERDICT_MS
          const checks = await this.#ask(node)
          if (checks !== null && holds(checks)) return
          if (isLate) return this.#stage.findings.add(kind, `node ${node}: ${what}: ${told(checks ?? [])}`)
        }
      }),
    )
    return Math.round(performance.now() - beganMs)
  }

  /** Returns null if the node does not answer: a fault may have hit it meanwhile. */
  #ask(node: number): Promise<Check[] | null> {
    const asking = checksOf(this.#stage.node(node)).catch(() => null) // The caller treats that as no answer.
    return Promise.race([asking, sleep(ANSWER_MS, null, { ref: false })])
  }

  /** A busy machine makes nodes silent for a moment, so a check counts only if two samples in a row have it. */
  async #sample(node: number): Promise<void> {
    const checks = await this.#ask(node)
    if (checks === null) return
    this.counts.samples++
    const below = await this.#stage.below().catch(() => null) // A fault has the database, and explains everything.
    if (below === null || Object.values(below).some((count) => count > 0)) this.#belowFullMs = performance.now()
    const wrong = faultsIn(checks).filter((check) => !this.#isExplained(check))
    const again = wrong.filter(({ name }) => this.#unexplained.get(node)?.includes(name))
    this.#unexplained.set(node, again.length > 0 ? [] : wrong.map(({ name }) => name))
    if (again.length > 0) this.#stage.findings.add('a false verdict', `node ${node}: ${told(again)}`)
    await this.#checkRules(node, checks)
  }

  async #checkRules(node: number, checks: readonly Check[]): Promise<void> {
    const recent = this.#episodes.filter(({ endedMs }) => performance.now() - endedMs < VERDICT_MS)
    const absent = recent.some(({ fault }) => fault.isOfNetwork === true)
      ? this.#stage.all
      : recent.flatMap(({ nodes }) => nodes.filter((one) => one >= 0))
    // If a fault has the database, nothing can be refuted.
    if (await hasObjectAtRisk(this.#stage, new Set(absent).size).catch(() => true)) this.#atRiskMs = performance.now()
    const broken = [
      unnamedOutage(this.#stage, checks),
      performance.now() - this.#atRiskMs < VERDICT_MS ? null : claimedRisk(checks),
    ]
    const again = this.#brokenRules.get(node)?.flatMap((rule) => broken[rule] ?? []) ?? []
    for (const text of again) this.#stage.findings.add('a status that breaks a rule', `node ${node}: ${text}`)
    this.#brokenRules.set(node, again.length > 0 ? [] : broken.flatMap((text, rule) => (text === null ? [] : [rule])))
  }

  #isExplained({ name, subjects }: Check): boolean {
    const nowMs = performance.now()
    const recent = this.#episodes.filter(({ endedMs }) => nowMs - endedMs < VERDICT_MS)
    const hit = recent.flatMap(({ nodes }) => nodes)
    const ofNetwork = recent.some(({ fault }) => fault.isOfNetwork === true)
    if (NEVER.has(name)) return false
    // An older database names shards that were removed since.
    if (name === 'data-damaged') return recent.some(({ fault }) => fault.name.startsWith('snapshot of the'))
    if (name === 'node-down' || name === 'node-unreachable') if (ofNetwork) return true
    if (OF_A_HOST.has(name)) return subjects.every((subject) => hit.includes(nodeOf(subject)))
    // The databases stand among the nodes, with negative numbers. A node that was paused has not renewed its lease.
    if (OF_DATABASES.test(name))
      return hit.some((node) => node < 0) || subjects.every((subject) => hit.includes(nodeOf(subject)))
    return recent.length > 0 || nowMs - this.#belowFullMs < VERDICT_MS
  }
}

const told = (checks: readonly Check[]): string =>
  JSON.stringify(faultsIn(checks).map(({ name, details }) => `${name}: ${details.join('; ')}`))
