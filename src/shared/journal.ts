/**
 * What happens in the region, for operators: `anvil cluster events` shows it, and docs/operate/monitoring.md lists the
 * kinds.
 */

export type HappeningKind =
  | 'node-joined'
  | 'node-started'
  | 'node-stopped'
  | 'node-suspected'
  | 'node-dead'
  | 'node-back'
  | 'node-removed'
  | 'node-readmitted'
  | 'leader'
  | 'drive-new'
  | 'drive-online'
  | 'drive-full'
  | 'drive-hung'
  | 'drive-failed'
  | 'drive-offline'
  | 'drive-replaced'
  | 'drive-taken-back'
  | 'groups-sealed'
  | 'drain-begun'
  | 'drain-cancelled'
  | 'drain-ended'
  | 'rebalancing-begun'
  | 'rebalancing-cancelled'
  | 'rebalancing-ended'
  | 'repair-begun'
  | 'repair-ended'
  | 'check-begun'
  | 'check-ended'
  | 'repair-hurried'
  | 'rate-changed'
  | 'database-added'
  | 'bucket-moved'
  | 'import-begun'
  | 'import-cancelled'
  | 'import-ended'
  | 'database-changed'
  | 'removal-confirmed'

export interface Happening {
  kind: HappeningKind
  /** One line for people: what happened, and why. */
  text: string
  /** For programs. */
  details?: Record<string, string | number>
  /** A name that removes duplicates: of all entries with this name, from any node, only the first is kept. */
  once?: string
}

export interface Journal {
  /** Returns at once. The entry is written in the background, also if the database is away now. */
  note(happening: Happening): void
}
