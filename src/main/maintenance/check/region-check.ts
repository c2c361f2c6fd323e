/**
 * Runs the check of the whole region that `anvil admin fsck` begins. The check is divided into pieces: each node checks
 * its own drives, and each bucket is checked by one node. The database stores the progress of each piece, so the check
 * continues after a restart.
 *
 * The check removes nothing. With --repair, it queues missing shards for repair, hands orphans to orphan collection,
 * and corrects the counters of buckets.
 */
import type { Journal } from '../../../shared/journal.ts'
import { formatAge, formatCount } from '../../../shared/amounts.ts'
import type { CheckPiece, Finding, MetadataPart, RegionCheck } from '../../metadata/contract.ts'
import { count, type BackgroundTask } from '../../tasks/background.ts'
import type { ClusterView } from '../../tasks/cluster-view.ts'
import { eachDrive } from '../each-drive.ts'
import { driveStep, type DriveCheckOptions } from './drive-check.ts'

export interface RegionCheckOptions extends Pick<DriveCheckOptions, 'native' | 'isOwn' | 'doubt'> {
  metadata: DriveCheckOptions['metadata'] &
    MetadataPart<{
      groups: 'bytesOnDrives' | 'moving'
      drives: 'list' | 'groupsOn'
      repairs: 'beyondRepair'
      checks: 'current' | 'progress' | 'ofDrives' | 'openDrives' | 'take' | 'keep' | 'note' | 'finish' | 'accounts'
    }>
  cluster: Pick<ClusterView, 'local' | 'reachable'>
  journal?: Journal
  /** Starts a scrub, which reads and verifies all shards on this node's drives. A deep check calls it. */
  scrub(): void
  /**
   * A shard that was completed less than this time ago is skipped, because its row may not be committed yet.
   * @default 30 s, which is longer than any commit waits
   */
  uncommittedMs?: number
  /** How long a drive may be away before the check goes on without it. @default 15 s */
  absentMs?: number
}

const IDLE_MS = 3000
/**
 * After each round, the check pauses for as long as the round took. So it keeps a database connection, and a thread of
 * each drive, busy only half of the time.
 */
const REST = 1
const LEASE_MS = 30_000

export function regionCheck(options: RegionCheckOptions): BackgroundTask {
  const { metadata, cluster, native, isOwn, doubt, uncommittedMs = 30_000 } = options
  const driveOptions: DriveCheckOptions = { native, metadata, isOwn, doubt, uncommittedMs }
  let scrubbed = ''
  return {
    name: 'check',
    idleMs: IDLE_MS,
    waitsForNews: () => true,
    rest: REST,
    async round(progress, signal) {
      const check = await metadata.checks.current()
      if (check === null || check.ended) return false
      const note = async (piece: CheckPiece, findings: readonly Finding[]): Promise<void> => {
        await metadata.checks.note(check.id, piece, findings)
        if (findings.length > 0) count(progress, 'findings', findings.length)
      }
      const mine = await metadata.checks.ofDrives(cluster.local())
      if (check.deep && scrubbed !== check.id && mine.some(({ place }) => place === '')) options.scrub()
      scrubbed = check.id
      await eachDrive(
        mine.map(({ driveId }) => driveId!),
        async (driveId) => {
          if (signal.aborted) return
          progress.now = `drive ${driveId}`
          const { piece, findings } = await driveStep(
            driveOptions,
            check,
            mine.find((one) => one.driveId === driveId)!,
          )
          await note(piece, findings)
        },
      )
      const other = signal.aborted ? null : await metadata.checks.take(LEASE_MS)
      if (other === null) return mine.length > 0
      progress.now = other.name
      if (other.bucketId === null) return (await checkRest(options, check, other, note)) || mine.length > 0
      const renewal = setInterval(
        () => void metadata.checks.keep(other.name, LEASE_MS).catch(() => false),
        LEASE_MS / 3,
      )
      try {
        const { rows, findings } = await metadata.checks.accounts(other.bucketId, check.repairs)
        await note({ ...other, done: rows, found: findings.length, ended: true }, findings)
      } finally {
        clearInterval(renewal)
      }
      return true
    },
  }
}

/**
 * Runs the part of the check that belongs to no single drive or bucket. It reports drives that no node can reach, lost
 * drives that placement groups still need, and blobs that repair cannot rebuild. It ends the whole check once all other
 * parts are done.
 */
async function checkRest(
  { metadata, cluster, journal, absentMs = 15_000 }: RegionCheckOptions,
  check: RegionCheck,
  piece: CheckPiece,
  note: (piece: CheckPiece, findings: readonly Finding[]) => Promise<void>,
): Promise<boolean> {
  let foundHere = piece.found
  const noteStep = (place: string, findings: readonly Finding[]): Promise<void> =>
    note({ ...piece, place, found: (foundHere += findings.length) }, findings)
  if (piece.place === '') await noteStep('drives', await lostDrives(metadata))
  const reachable = new Set(cluster.reachable())
  if (check.elapsedMs > absentMs) {
    for (const one of await metadata.checks.openDrives()) {
      if (reachable.has(one.driveId!)) continue
      const text = `drive ${one.driveId} was not checked${one.place === '' ? '' : ' to its end'}: it does not answer`
      await note({ ...one, found: one.found + 1, ended: true }, [
        { kind: 'absent-drive', name: one.driveId!, bucketId: null, blobId: null, text },
      ])
    }
  }
  // Read the repair queue only after all drives, because their checks may add missing shards to it.
  const areDrivesDone = (await metadata.checks.openDrives()).length === 0
  if (areDrivesDone && piece.place !== 'queue') await noteStep('queue', await blobsBeyondRepair(metadata, check))
  if (!areDrivesDone || !(await metadata.checks.finish(check.id))) {
    await metadata.checks.keep(piece.name, IDLE_MS)
    return false
  }
  const { done, found, leftovers, elapsedMs } = (await metadata.checks.progress())!
  journal?.note({
    kind: 'check-ended',
    text: `the check of the region has ended after ${formatAge(elapsedMs)}: ${formatCount(found - leftovers, 'finding')}`,
    details: { done, found, leftovers, ms: elapsedMs },
  })
  return false
}

async function lostDrives(metadata: RegionCheckOptions['metadata']): Promise<Finding[]> {
  const there = new Set(
    (await metadata.drives.list()).filter(({ state }) => state === 'active').map(({ driveId }) => driveId),
  )
  const named = [
    ...(await metadata.groups.bytesOnDrives()).keys(),
    ...(await metadata.groups.moving()).flatMap(({ members }) => members),
  ]
  const gone = new Set(named.filter((driveId) => !there.has(driveId)))
  const findings: Finding[] = []
  for (const driveId of gone) {
    // Report the drive only if a closed placement group (one that takes no new blobs) still has shards there. Groups
    // without data may name the drive for a while, but nothing is lost with them.
    const groups = (await metadata.drives.groupsOn(driveId)).filter(({ state }) => state === 'closed').length
    const text = `drive ${driveId} is gone, and ${formatCount(groups, 'placement group needs', 'placement groups need')} it until repair has finished`
    if (groups > 0) findings.push({ kind: 'lost-drive', name: driveId, bucketId: null, blobId: null, text })
  }
  return findings
}

async function blobsBeyondRepair(metadata: RegionCheckOptions['metadata'], check: RegionCheck): Promise<Finding[]> {
  return (await metadata.repairs.beyondRepair())
    .filter(({ bucketId }) => check.bucketId === null || bucketId === check.bucketId)
    .map(({ bucketId, blobId, pgId, k, m, bad }) => ({
      kind: 'beyond-repair',
      name: `${blobId}/${pgId}`,
      bucketId,
      blobId,
      text: `too few good shards: ${bad} of ${k + m} are damaged or missing, and its code can spare ${m}`,
    }))
}
