/** The checks of the databases that any node can make. */
import { formatAge } from '../../../shared/amounts.ts'
import type { RemovalHolds } from '../../metadata/contract.ts'
import type { DatabaseVerdict } from '../../mirror/verdicts.ts'
import { isInMaintenance, type Finding, type HealthFacts } from '../facts.ts'

export function metadataFindings(facts: HealthFacts): Finding[] {
  const { self, databaseAway, stalledMs, protection, holds, nodes, silent } = facts
  const isPlanned = silent.size > 0 && nodes.every((node) => !silent.has(node.nodeId) || isInMaintenance(node))
  const verdicts = protection === null ? [] : [protection.regional, protection.global]
  const found = [...verdicts.flatMap((one) => weakness(one, isPlanned)), ...heldRemoval(holds)]
  const full = facts.fullDatabaseHost ?? null
  if (full !== null)
    found.push({
      check: 'metadata-full',
      subject: full,
      text: `the disk of ANVIL_STATE_DIR on node ${full} is nearly full`,
    })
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

/** @param isPlanned whether hosts are away, and all of them are in maintenance */
function weakness({ warning, weakness: text = '', isArchived }: DatabaseVerdict, isPlanned: boolean): Finding[] {
  if (warning !== '') return [{ check: isPlanned ? 'node-maintenance' : 'mirror-incomplete', text: warning }]
  return text === '' ? [] : [{ check: isArchived === true ? 'metadata-asynchronous' : 'metadata-unprotected', text }]
}

function heldRemoval({ slots, standbys, oldTransaction, exportLeftMs }: RemovalHolds): Finding[] {
  const held = [
    ...slots.map((name) => `nobody reads the replication slot ${name}`),
    ...standbys.map((name) => `standby ${name} is behind, or Anvil's role lacks pg_read_all_stats`),
    ...(oldTransaction === null ? [] : [`Postgres has an old open transaction (${oldTransaction})`]),
  ].map((text): Finding => ({ check: 'removal-held', text: `removal is held back: ${text}` }))
  if (exportLeftMs === 0) return held
  return [...held, { check: 'removal-export', text: `deleted data is kept for ${formatAge(exportLeftMs)} more` }]
}
