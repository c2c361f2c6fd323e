/** The checks of the databases that any node can make. */
import { formatAge } from '../../../shared/amounts.ts'
import type { RemovalHolds } from '../../metadata/contract.ts'
import type { DatabaseVerdict } from '../../mirror/verdicts.ts'
import type { Finding, HealthFacts } from '../facts.ts'

export function metadataFindings({ self, databaseAway, stalledMs, protection, holds }: HealthFacts): Finding[] {
  const found = [...[protection?.regional, protection?.global].flatMap((one) => weakness(one)), ...heldRemoval(holds)]
  if (databaseAway !== '') found.unshift({ check: 'database-away', subject: self, from: self, text: databaseAway })
  else if (stalledMs > 0)
    found.unshift({
      check: 'database-slow',
      subject: self,
      from: self,
      text: `the database has not answered for ${formatAge(stalledMs)}: the drives and the redundancy are shown as last known`,
    })
  return found
}

function weakness(verdict: DatabaseVerdict | undefined): Finding[] {
  const text = verdict?.warning || verdict?.weakness
  if (text === undefined || text === '') return []
  return [{ check: verdict!.isArchived === true ? 'metadata-asynchronous' : 'metadata-unprotected', text }]
}

function heldRemoval({ slots, standbys, oldTransactionPid, exportLeftMs }: RemovalHolds): Finding[] {
  const held = [
    ...slots.map((name) => `nobody reads the replication slot ${name}`),
    ...standbys.map((name) => `standby ${name} is behind, or Anvil's role lacks pg_read_all_stats`),
    ...(oldTransactionPid === null ? [] : [`process ${oldTransactionPid} of Postgres has an old open transaction`]),
  ].map((text): Finding => ({ check: 'removal-held', text: `removal is held back: ${text}` }))
  if (exportLeftMs === 0) return held
  return [...held, { check: 'removal-export', text: `deleted data is kept for ${formatAge(exportLeftMs)} more` }]
}
