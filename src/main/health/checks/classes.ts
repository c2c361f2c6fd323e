/** The check of storage classes. */
import { formatCount } from '../../../shared/amounts.ts'
import { isNearlyFull } from '../../cluster/drives/local-drives.ts'
import type { Finding, HealthFacts } from '../facts.ts'
import { isPlanned } from './data.ts'

export function classFindings(facts: HealthFacts): Finding[] {
  const { unmetClasses = [], reachable } = facts
  return unmetClasses.flatMap(({ name, kind, obstacle, isOnKind, plan }): Finding[] => {
    const full = reachable.filter(
      (drive) => (drive.state === 'full' || isNearlyFull(drive)) && (kind === null || drive.kind === kind),
    ).length
    if (plan === null || (full === 0 && facts.figure.absent.length > 0 && isPlanned(facts))) return []
    const why = full === 0 ? '' : ` (${formatCount(full, 'drive is', 'drives are')} full)`
    const where = kind !== null && isOnKind ? kind : 'all drives'
    return [
      { check: 'class-unmet', text: `${name}: ${obstacle}${why}. New objects get ${plan.k}+${plan.m} on ${where}` },
    ]
  })
}
