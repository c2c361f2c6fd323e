/**
 * Tracks the repair of the whole region: how many bytes must still be written until all data is protected as well as
 * the drives allow, and what the repair waits for. Each node measures its own share of the placement groups, and one
 * node records the sum (rule `own-share`). repair.ts, moves.ts and reencoding.ts do the repair itself.
 */
import { eachInSlices } from '../../../shared/time-slices.ts'
import type { DriveId, PgId } from '../../../shared/ids.ts'
import { formatAge, formatBytes } from '../../../shared/amounts.ts'
import type { Journal } from '../../../shared/journal.ts'
import { monotonicMs } from '../../../shared/monotonic.ts'
import type { MetadataPart, PlacementGroup, RepairProgress } from '../../metadata/contract.ts'
import { targetOf } from '../../placement/class-aim.ts'
import { isDead, remedyFor } from '../../placement/remedy.ts'
import { pauseAmong, type BackgroundTask } from '../../tasks/background.ts'
import { oneAtATime } from '../../tasks/one-at-a-time.ts'
import { ownPartition } from '../../tasks/partitions.ts'
import { DriveSituations, type Situation, type SituationOptions } from './drive-situation.ts'
import type { MoveFigures } from '../moves/move-figures.ts'
import { roomWarnings } from '../moves/room.ts'

export interface RepairProgressOptions extends SituationOptions {
  metadata: SituationOptions['metadata'] &
    MetadataPart<{
      groups: 'ofPartition'
      blobs: 'ofGroup'
      repairs: 'bytesLeft'
      dataMoves: 'repair' | 'noteRepair'
      partitionReports: 'exchange'
      leases: 'take'
    }>
  /** The groups that this node could not re-encode for lack of space, each with a drive that was too full. */
  noRoom: ReadonlyMap<PgId, DriveId>
  journal?: Journal
  figures?: MoveFigures
}

export interface RepairProgressTask extends BackgroundTask {
  /**
   * Groups whose data could not be re-encoded, each with a drive that had no room. The map has all such groups of this
   * node, but only the oldest few of each other node.
   */
  readonly noRoom: ReadonlyMap<PgId, DriveId>
  warnings(): string[]
}

/**
 * The repair work that one node has found in its share of the placement groups. The nodes exchange these reports
 * through the database.
 */
interface Report {
  leftBytes: number
  /** Whether the repair of some group must wait until temporarily absent drives are back. */
  waits: boolean
  groupsWithoutRoom: number
  /** The oldest groups that could not be re-encoded, each with a drive that had no room. */
  noRoom: [PgId, DriveId][]
}

const NAME = 'repair progress'
const LOOK_MS = 5000
/** A report lists at most this many groups in `noRoom`. */
const NAMED = 10
/** A repair that takes less time gets no journal entry. It usually only rebuilds a few shards that a write skipped. */
const EVENT_AFTER_MS = 30_000
/** How many groups are checked in each round for whether they still have any blobs. The smallest go first. */
const ASKED_AT_ONCE = 20

export function repairProgress(options: RepairProgressOptions): RepairProgressTask {
  const { metadata, cluster, journal, figures } = options
  const situations = new DriveSituations(options)
  /**
   * The bytes that the repair had written by the previous round. If the number has not grown, the repair is waiting.
   */
  let lastBytes = -1
  /** The nodes of the cluster in the last round, and when that list last changed. */
  let partitioning = { nodes: cluster.nodes().join(), sinceMs: -Infinity }
  /** The reports of all nodes, as read in the last round. */
  let reports: Report[] = []
  let isWhole = true
  const noRoom = new Map<PgId, DriveId>()
  const withData = dataFilter(metadata)
  const look = async (): Promise<void> => {
    const situation = await situations.now()
    const found = await withData(
      await needs(
        await metadata.groups.ofPartition(ownPartition(cluster), { states: ['closed'], sizes: true }),
        situation,
        options.noRoom,
      ),
    )
    reports = await metadata.partitionReports.exchange('repair', cluster, reportOf(found, options.noRoom))
    isWhole = situation.whole
    const nodes = cluster.nodes().join()
    if (nodes !== partitioning.nodes) partitioning = { nodes, sinceMs: monotonicMs() }
    noRoom.clear()
    for (const [pgId, driveId] of [...options.noRoom, ...reports.flatMap((report) => report.noRoom)])
      noRoom.set(pgId, driveId)
  }
  const noteSum = async (): Promise<boolean> => {
    const before = await metadata.dataMoves.repair()
    const leftBytes = reports.reduce((sum, report) => sum + report.leftBytes, await metadata.repairs.bytesLeft())
    // Do not report the repair as finished just after nodes have joined or left. The groups are then divided anew among
    // the nodes, so for a moment some may be missing from every node's report.
    if (
      leftBytes === 0 &&
      before !== null &&
      monotonicMs() - partitioning.sinceMs < 2 * pauseAmong(cluster.nodes().length, LOOK_MS)
    )
      return false
    let waitsFor = ''
    if (before !== null && leftBytes > 0 && before.doneBytes === lastBytes) {
      const [full] = noRoom.values()
      waitsFor =
        reports.some(({ waits }) => waits) || !isWhole
          ? 'drives that are away'
          : full !== undefined
            ? `free space on other drives, such as ${full}`
            : 'shards that could not be rebuilt yet'
    }
    lastBytes = before?.doneBytes ?? -1
    if (before !== null || leftBytes > 0) await metadata.dataMoves.noteRepair(leftBytes, waitsFor)
    if (before !== null)
      noteInJournal(journal, leftBytes > 0 ? 'repair-begun' : 'repair-ended', { ...before, leftBytes, waitsFor })
    figures?.set(
      'repair',
      leftBytes === 0
        ? null
        : { doneBytes: before?.doneBytes ?? 0, elapsedMs: before?.elapsedMs ?? 0, leftBytes, waitsFor },
    )
    return false
  }
  const noting = oneAtATime(
    { name: NAME, idleMs: LOOK_MS, round: noteSum },
    {
      metadata,
      holder: cluster.processId,
      able: () => cluster.local().length > 0,
      nodes: () => cluster.nodes().length,
    },
  )
  return {
    ...noting,
    noRoom,
    warnings: () =>
      roomWarnings(
        noRoom,
        reports.reduce((sum, report) => sum + report.groupsWithoutRoom, 0),
      ),
    waitsForNews: () => reports.length === 0,
    async round(progress, signal) {
      await look()
      return noting.round(progress, signal)
    },
  }
}

/** Sums up what this node's groups need. Returns null if they need no repair. */
function reportOf(found: readonly Need[], noRoom: ReadonlyMap<PgId, DriveId>): Report | null {
  if (found.length === 0 && noRoom.size === 0) return null
  return {
    leftBytes: found.reduce((sum, { bytes }) => sum + bytes, 0),
    waits: found.some(({ waits }) => waits),
    groupsWithoutRoom: noRoom.size,
    noRoom: [...noRoom].sort(([a], [b]) => a - b).slice(0, NAMED),
  }
}

/** Makes a filter that drops groups without blobs. The filter caches the empty groups from one call to the next. */
function dataFilter(metadata: MetadataPart<{ blobs: 'ofGroup' }>): (found: readonly Need[]) => Promise<Need[]> {
  /** Closed groups that have no blobs left. Their recorded size does not show this, because it is approximate. */
  let emptied = new Set<PgId>()
  return async (found: readonly Need[]): Promise<Need[]> => {
    emptied = new Set(found.map(({ pgId }) => pgId).filter((pgId) => emptied.has(pgId)))
    for (const { pgId } of found
      .filter((need) => !emptied.has(need.pgId))
      .toSorted((a, b) => a.bytes - b.bytes)
      .slice(0, ASKED_AT_ONCE)) {
      if ((await metadata.blobs.ofGroup(pgId, null, 1)).length === 0) emptied.add(pgId)
    }
    return found.filter(({ pgId }) => !emptied.has(pgId))
  }
}

function noteInJournal(
  journal: Journal | undefined,
  kind: 'repair-begun' | 'repair-ended',
  { sinceMs, elapsedMs, doneBytes, leftBytes, waitsFor }: RepairProgress,
): void {
  if (elapsedMs < EVENT_AFTER_MS) return
  const waits = waitsFor === '' ? '' : `; it waits for ${waitsFor}`
  const text =
    kind === 'repair-begun'
      ? `data is repaired: about ${formatBytes(leftBytes)} are left${waits}`
      : `repair has ended: ${formatBytes(doneBytes)} written in ${formatAge(elapsedMs)}`
  journal?.note({ kind, text, details: { bytes: doneBytes, ms: elapsedMs }, once: `${kind} ${sinceMs}` })
}

interface Need {
  pgId: PgId
  /** The bytes that must be written. */
  bytes: number
  waits: boolean
}

/**
 * Finds the groups that need repair, with the bytes to write for each. These groups have a dead drive, or protect their
 * data less well than a new group would.
 */
async function needs(
  groups: readonly PlacementGroup[],
  situation: Situation,
  noRoom: ReadonlyMap<PgId, DriveId>,
): Promise<Need[]> {
  const { drained } = situation
  const found: Need[] = []
  await eachInSlices(groups, (group) => {
    if (group.bytes <= 0) return
    const dead = group.members.filter((driveId) => isDead(driveId, situation)).length
    // Skip groups that have no dead drive, but a drive that an operator is emptying (a drain). drains.ts reports their
    // progress.
    if (dead === 0 && group.members.some((driveId) => drained.has(driveId))) return
    const { kind } = remedyFor(group, situation, noRoom.has(group.id))
    if (kind === 'none') return
    const { code } = targetOf(group, situation)
    const bytes =
      kind === 're-encode' && code !== null
        ? (group.bytes * (code.k + code.m)) / code.k
        : (dead * group.bytes) / group.k
    found.push({ pgId: group.id, bytes: Math.ceil(bytes), waits: kind === 'wait' })
  })
  return found
}
