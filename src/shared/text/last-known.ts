interface Status {
  metadata?: { regional?: { state: string } | null } | null
  health?: { checks: readonly { name: string }[] } | null
}

/** Whether the figures of a cluster's status are only the last known ones, because its node has no database now. */
export const isLastKnown = ({ metadata, health }: Status): boolean =>
  metadata?.regional?.state === 'away' || health?.checks.some(({ name }) => name === 'database-slow') === true
