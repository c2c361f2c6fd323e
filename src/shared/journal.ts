/**
 * The journal records notable events in the region, such as a failed drive, for operators. `anvil cluster events` shows
 * it, and docs/operate/monitoring.md explains these kinds.
 */

export type HappeningKind =
  | 'invitation'
  | 'invitation-revoked'
  | 'node-joined'
  | 'node-started'
  | 'node-stopped'
  | 'node-suspected'
  | 'node-dead'
  | 'node-back'
  | 'node-address'
  | 'node-removed'
  | 'node-readmitted'
  | 'leader'
  | 'drive-new'
  | 'drive-online'
  | 'drive-full'
  | 'drive-hung'
  | 'drive-failed'
  | 'drive-offline'
  | 'drive-removed'
  | 'drive-replaced'
  | 'drive-taken-back'
  | 'drive-restored'
  | 'drive-kind'
  | 'class-changed'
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
  | 'maintenance-begun'
  | 'maintenance-ended'
  | 'repair-hurried'
  | 'rate-changed'
  | 'database-added'
  | 'bucket-moved'
  | 'import-begun'
  | 'import-cancelled'
  | 'import-ended'
  | 'database-changed'
  | 'database-handed-over'
  | 'database-failed-over'
  | 'database-restored'
  | 'database-doubted'
  | 'failover-lossless'
  | 'removal-confirmed'
  | 'export-holds-ended'
  | 'provisioning-failed'

export interface Happening {
  kind: HappeningKind
  /** One line for people: what happened, and why. */
  text: string
  /** The facts of the event as separate fields, for scripts. */
  details?: Record<string, string | number>
  /** A deduplication key: of all entries with the same value, from any node, only the first is kept. */
  once?: string
}

export interface Journal {
  /** Adds an entry without waiting. It is written in the background, and later if the database is down now. */
  note(happening: Happening): void
}
