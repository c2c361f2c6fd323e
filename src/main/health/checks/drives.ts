/** The checks of drives that any node can make. Their own nodes report the rest (own.ts). */
import { formatBytes } from '../../../shared/amounts.ts'
import { byFileSystem, fileSystemWarnings } from '../../../shared/file-systems.ts'
import { DRIVE_KINDS, type DriveKind } from '../../../shared/s3/storage-classes.ts'
import type { ReachableDrive } from '../../cluster/cluster-drives.ts'
import type { Finding, HealthFacts } from '../facts.ts'

/** Drives stop taking shards when 5 to 10 % are left. */
const LOW_SPACE_FRACTION = 0.15

const { compare } = new Intl.Collator('en', { numeric: true })

export function driveFindings(facts: HealthFacts): Finding[] {
  const reachable = new Map(facts.reachable.map((drive) => [drive.driveId, drive]))
  const active = facts.drives.filter(({ state }) => state === 'active')
  const byNode = Map.groupBy(
    active.filter(({ driveId }) => reachable.has(driveId)),
    ({ nodeId }) => nodeId,
  )
  const shared = [...byNode].flatMap(([nodeId, its]) =>
    fileSystemWarnings(its.toSorted((a, b) => compare(a.path, b.path))).map((text): Finding => ({
      check: 'drives-share-disk',
      from: nodeId,
      text,
    })),
  )
  const disksOf = (kind?: DriveKind): ReachableDrive[] =>
    [...byNode.values()]
      .flatMap((its) =>
        byFileSystem(its.filter((one) => one.drain === null && (kind === undefined || one.kind === kind))),
      )
      .map(([first]) => reachable.get(first!.driveId)!)
  const low =
    facts.usesKinds === true
      ? DRIVE_KINDS.flatMap((kind) => lowSpace(disksOf(kind), ` on ${kind}`))
      : lowSpace(disksOf(), '')
  const slow = facts.slowDrives.map(({ driveId, ms, usualMs }): Finding => ({
    check: 'drive-slow',
    subject: driveId,
    text: `drive ${driveId} takes ${Math.round(ms)} ms for an access, and the others ${usualMs.toFixed(1)} ms`,
  }))
  return [...unreported(facts), ...slow, ...shared, ...low]
}

/** Finds the drives that a running node does not use, and does not report: its version is older, or its settings lack them. */
function unreported({ drives, reachable, answers, own, reports }: HealthFacts): Finding[] {
  const states = new Map(reachable.map(({ driveId, state }) => [driveId, state]))
  const reported = new Set(
    [own, ...[...reports.values()].map(({ findings }) => findings)]
      .flat()
      .filter(({ check }) => check === 'drive-down' || check === 'drive-full')
      .map(({ subject }) => subject),
  )
  return drives.flatMap(({ driveId, nodeId, state, awayMs, drain }): Finding[] => {
    if (state !== 'active' || drain?.state === 'empty' || reported.has(driveId) || !answers(nodeId)) return []
    if (states.get(driveId) === 'full')
      return [{ check: 'drive-full', subject: driveId, text: `drive ${driveId} is full` }]
    if (awayMs === null || states.has(driveId)) return []
    return [{ check: 'drive-down', subject: driveId, text: `drive ${driveId} is not used by its node` }]
  })
}

function lowSpace(disks: readonly { totalBytes: number; freeBytes: number }[], where: string): Finding[] {
  const total = disks.reduce((sum, { totalBytes }) => sum + totalBytes, 0)
  const free = disks.reduce((sum, { freeBytes }) => sum + freeBytes, 0)
  if (free >= total * LOW_SPACE_FRACTION) return []
  return [{ check: 'space-low', text: `${formatBytes(free)} of ${formatBytes(total)} are free${where}` }]
}
