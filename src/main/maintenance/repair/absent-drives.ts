/** Tells apart drives that are gone for good and drives that are only away for a while. Neither takes new shards. */
import type { DriveId } from '../../../shared/ids.ts'
import { monotonicMs } from '../../../shared/monotonic.ts'
import type { DriveDrain, NodeRecord, MetadataPart } from '../../metadata/contract.ts'
import type { PlacementDrive } from '../../placement/erasure-code.ts'
import type { ClusterView } from '../../tasks/cluster-view.ts'

export interface AbsenceOptions {
  metadata: MetadataPart<{ nodes: 'list'; drives: 'list' }>
  cluster: ClusterView
  /** How long a node or drive must have been gone before its data is rebuilt elsewhere. So a reboot costs nothing. */
  delayMs: number
  /** This process's monotonic clock, in milliseconds. @default monotonicMs */
  nowMs?: () => number
}

/** What the database and gossip know about the drives at one moment. */
export interface DriveStates {
  /** Drives that are gone for good, by themselves or with their node. */
  gone: ReadonlySet<DriveId>
  /** Drives that an operator has declared lost. */
  lost: ReadonlySet<DriveId>
  /** Drives that an operator takes out of use. They can still be read. */
  drained: ReadonlyMap<DriveId, DriveDrain>
  /** All drives, with their nodes and zones. */
  known: readonly PlacementDrive[]
}

/**
 * A node is gone if gossip holds it for dead and its lease ended longer ago than the delay, by the database's
 * clock. So two halves of a partition that both reach Postgres do not move each other's data.
 * A single drive is gone if its own node has not been able to use it for that long (usable-drives.ts).
 */
export async function readDriveStates({ metadata, cluster, delayMs }: AbsenceOptions): Promise<DriveStates> {
  const nodes = new Map((await metadata.nodes.list()).map((node) => [node.nodeId, node]))
  const drives = await metadata.drives.list()
  const isGone = (node: NodeRecord | undefined): boolean =>
    node !== undefined && node.lease !== 'held' && node.awayMs >= delayMs && cluster.isGone(node.nodeId)
  const reachable = new Set(cluster.reachable())
  const gone = drives.filter(
    ({ driveId, nodeId, awayMs }) =>
      isGone(nodes.get(nodeId)) || (awayMs !== null && awayMs >= delayMs && !reachable.has(driveId)),
  )
  return {
    gone: new Set(gone.map(({ driveId }) => driveId)),
    lost: new Set(drives.filter(({ state }) => state === 'lost').map(({ driveId }) => driveId)),
    drained: new Map(
      drives.flatMap(({ driveId, state, drain }) => (drain === null || state === 'lost' ? [] : [[driveId, drain]])),
    ),
    known: drives.map(({ driveId, nodeId, totalBytes }) => ({
      driveId,
      nodeId,
      zone: nodes.get(nodeId)?.zone ?? '',
      totalBytes,
    })),
  }
}

/**
 * The drives that would take new shards if all temporarily absent ones were there. A node that is suspect, silent or
 * dead counts until it is gone for good. A node that answers reports which of its drives are full or offline: these
 * still count for the delay after this process saw them last.
 */
export class ExpectedDrives {
  readonly #options: AbsenceOptions
  readonly #nowMs: () => number
  readonly #startedMs: number
  /** When each drive was last seen to take shards, and what it was like then. */
  readonly #seen = new Map<string, { drive: PlacementDrive; ms: number }>()

  constructor(options: AbsenceOptions) {
    this.#options = options
    this.#nowMs = options.nowMs ?? monotonicMs
    this.#startedMs = this.#nowMs()
  }

  /** Notes which drives take shards now. Call it now and then. */
  note(): void {
    for (const drive of this.#options.cluster.placeable()) this.#seen.set(drive.driveId, { drive, ms: this.#nowMs() })
  }

  /** Drives that take new shards now, plus known drives that are only away for a while. */
  of({ gone, lost, drained, known }: DriveStates): PlacementDrive[] {
    const { cluster, delayMs } = this.#options
    const placeable = cluster.placeable()
    const here = new Set(placeable.map(({ driveId }) => driveId))
    const answering = new Set<string>(cluster.nodes())
    const away = known.filter(({ driveId, nodeId }) => {
      if (here.has(driveId) || [gone, lost, drained].some((out) => out.has(driveId as DriveId))) return false
      return !answering.has(nodeId) || this.#nowMs() - (this.#seen.get(driveId)?.ms ?? this.#startedMs) < delayMs
    })
    // Use the node's last announcement: placement used it, and the database row may be older.
    return [...placeable, ...away.map((drive) => this.#seen.get(drive.driveId)?.drive ?? drive)].toSorted((a, b) =>
      a.driveId < b.driveId ? -1 : 1,
    )
  }
}
