/** The part of `anvil admin status` that is about health and the database. It also answers while the database is away. */
import { AnvilError } from '../../shared/errors.ts'
import type { LocalDrive } from '../cluster/drives/local-drives.ts'
import type { HealthMonitor } from '../health/monitor.ts'
import { hasDatabase, probesOf } from '../health/probes.ts'
import { warningsOf, type Verdict } from '../health/verdict.ts'
import type { FullCopyBytes } from '../metadata/contract.ts'
import type { RegionMetadata } from '../metadata/region/whole-region.ts'
import type { ErasureCode } from '../placement/erasure-code.ts'
import { FULL_VERSION } from './version.ts'

/** It is for operators only, because it names paths, addresses and errors. */
export interface HealthReport {
  /** As `/-/healthz` has it. */
  status: string
  verdict: Verdict
  warnings: string[]
  name: string
  version: string
  metadata: { state: 'ok' | 'away'; reason: string }
  code: string | null
  drives: { path: string; state: string; reason: string }[]
}

interface Counts {
  /** null while the database is away. */
  metadata: Record<string, number> | null
  fullCopies?: FullCopyBytes
}

export const codeText = (code: ErasureCode | null): string | null => (code === null ? null : `${code.k}+${code.m}`)

export async function nodeHealth(
  monitor: HealthMonitor,
  region: RegionMetadata,
  drives: () => readonly LocalDrive[],
): Promise<{ health: HealthReport } & Counts> {
  const counts = hasDatabase((await monitor.refresh()).facts) ? await countsOf(region) : { metadata: null }
  const { facts, findings, verdict, names } = monitor.now()
  const health: HealthReport = {
    status: probesOf(facts, findings, false).live.body.status,
    verdict,
    warnings: warningsOf(findings, facts.self),
    name: names.node(facts.self),
    version: FULL_VERSION,
    metadata: { state: facts.databaseAway === '' ? 'ok' : 'away', reason: names.inText(facts.databaseAway) },
    code: codeText(facts.code),
    drives: drives().map(({ path, state, reason }) => ({ path, state, reason })),
  }
  return { health, ...counts }
}

async function countsOf(region: RegionMetadata): Promise<Counts> {
  try {
    return { metadata: await region.counts(), fullCopies: await region.groups.fullCopyBytes() }
  } catch (error) {
    if (AnvilError.is(error, 'MetadataUnavailable')) return { metadata: null }
    throw error
  }
}
