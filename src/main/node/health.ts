/**
 * The health of a node: all details for its operators, and a state with a short reason for everybody else (`/-/healthz`
 * and `/-/readyz`).
 */
import type { Logger } from '../../shared/logger.ts'
import type { RedundancyFigure } from '../health/redundancy-figure.ts'
import type { LocalDrive } from '../cluster/drives/local-drives.ts'
import type { ErasureCode } from '../placement/erasure-code.ts'

/**
 * The detailed health of a node. It is for operators only, because it names paths, addresses and errors. The admin
 * socket serves it. The log and `anvil cluster status` show its warnings.
 */
export interface HealthReport {
  status: 'ok' | 'degraded'
  warnings: string[]
  version: string
  metadata: { state: 'ok' | 'away'; reason: string }
  code: string | null
  drives: { path: string; state: string; reason: string }[]
}

/** The answer to a health probe on the S3 port. Anybody can read it. */
export interface ProbeAnswer {
  ok: boolean
  body: { status: 'ok' | 'degraded' | 'unavailable'; reason: string }
}

export interface HealthInput {
  version: string
  draining: boolean
  metadata: { state: 'ok' | 'away'; reason: string }
  /**
   * One warning text for each regional database that is down. The list is empty if all of them are down, because
   * `metadata` then reports that.
   */
  databasesAway: readonly string[]
  code: ErasureCode | null
  drives: readonly LocalDrive[]
  /** Whether any drive, here or on another node, can be read. */
  readable: boolean
  /** One warning text for each node of the cluster that does not answer. */
  absentMembers: readonly string[]
  /**
   * Counts of the placement groups (sets of drives that store objects together) that hold data. `incomplete` counts
   * those with a missing drive, and `unreadable` those with too few drives left to read the data.
   */
  redundancy: Pick<RedundancyFigure, 'incomplete' | 'unreadable'>
  /** Warnings about the data that the loss of one drive, node or zone could destroy (see `lossWarnings`). */
  lossWarnings: readonly string[]
}

export function healthReport(input: HealthInput): HealthReport {
  const { version, metadata, databasesAway, code, drives, absentMembers, lossWarnings } = input
  const troubled = drives
    .filter(({ state }) => state !== 'online')
    .map(({ path, state, reason }) => `drive ${path} is ${state}: ${reason}`)
  return {
    status: troubles(input).length === 0 ? 'ok' : 'degraded',
    warnings: [...databasesAway, ...troubled, ...absentMembers, ...lossWarnings],
    version,
    metadata,
    code: code === null ? null : `${code.k}+${code.m}`,
    drives: drives.map(({ path, state, reason }) => ({ path, state, reason })),
  }
}

/**
 * Answers the liveness probe. The probe always succeeds, even if the node is degraded, because it only tests that the
 * process responds.
 */
export function liveness(input: HealthInput): ProbeAnswer {
  const reasons = troubles(input)
  return { ok: true, body: { status: reasons.length === 0 ? 'ok' : 'degraded', reason: reasons.join('; ') } }
}

/** Answers the readiness probe. A node is ready if it reaches its metadata and a drive, and is not stopping. */
export function readiness(input: HealthInput): ProbeAnswer {
  if (!input.draining && input.metadata.state === 'ok' && input.readable) return liveness(input)
  const reasons = [
    ...(input.draining ? ['the node is stopping'] : []),
    ...troubles(input),
    ...(input.readable ? [] : ['no drive can be read']),
  ]
  return { ok: false, body: { status: 'unavailable', reason: reasons.join('; ') } }
}

/** Lists why the node is degraded. The reasons name no paths, addresses or errors, because anybody can read them. */
function troubles({ metadata, databasesAway, code, drives, absentMembers, redundancy }: HealthInput): string[] {
  return [
    ...(metadata.state === 'ok' ? [] : ['the metadata database is away']),
    ...(databasesAway.length === 0 ? [] : ['one of the metadata databases is away']),
    ...(code === null ? ['no drive takes new data'] : []),
    ...(drives.every(({ state }) => state === 'online') ? [] : ['a drive is not online']),
    ...(absentMembers.length === 0 ? [] : ['a node is away']),
    ...(redundancy.incomplete === 0
      ? []
      : [redundancy.unreadable === 0 ? 'objects lack shards' : 'objects cannot be read']),
  ]
}

/** Reports the current health of the node, and logs each new warning. */
export class NodeHealth {
  readonly #input: () => HealthInput
  readonly #logger: Logger
  #warned = new Set<string>()

  constructor(input: () => HealthInput, logger: Logger) {
    this.#input = input
    this.#logger = logger
  }

  get report(): HealthReport {
    return healthReport(this.#input())
  }

  live(): ProbeAnswer {
    return liveness(this.#input())
  }

  readiness(): ProbeAnswer {
    return readiness(this.#input())
  }

  /** Returns the answers to both probes for the gateways, and logs new warnings. */
  look(): { health: ProbeAnswer; ready: ProbeAnswer } {
    const input = this.#input()
    // Log only the warnings about possible data loss. Changes of drives and nodes are already logged where they happen.
    const warnings = new Set(input.lossWarnings)
    for (const warning of warnings) if (!this.#warned.has(warning)) this.#logger.warn({}, warning)
    this.#warned = warnings
    return { health: liveness(input), ready: readiness(input) }
  }
}
