/** Tells apart drives that are gone for good and drives that are only away for a while. Neither takes new shards. */
import type { DriveId } from '../../../shared/ids.ts'
import { monotonicMs } from '../../../shared/monotonic.ts'
import type { DriveDrain, NodeRecord, MetadataPart } from '../../metadata/contract.ts'
import type { PlacementDrive } from '../../placement/erasure-code.ts'
import type { ClusterView } from '../../tasks/cluster-view.ts'

export interface AbsenceOptions {
  metadata: MetadataPart<{ nodes: 'list'; drives: 'list' }>
  cluster: ClusterView
  /** How long a node or drive must have been gone before its data is rebuilt elsewhere. The delay allows a reboot. */
  delayMs: number
  /** This process's monotonic clock, in milliseconds. @default monotonicMs */
  nowMs?: () => number
}

/** A drive whose repair was hurried counts as away since 1970. */
export const HURRIED_MS = 50 * 365 * 86_400_000

/** What the database and gossip know about the drives at one moment. */
export interface DriveStates {
  /** Drives that count as gone for good: the drive or its node has been away for longer than `delayMs`. */
  gone: ReadonlySet<DriveId>
  /** Drives that an operator has declared lost. */
  lost: ReadonlySet<DriveId>
  /** Drives that an operator takes out of use. They can still be read. */
  drained: ReadonlyMap<DriveId, DriveDrain>
  /** All drives, with their nodes and zones. */
  known: readonly PlacementDrive[]
}

/**
 * Reads which drives are gone, lost or drained.
 *
 * A node is gone if gossip says that it is dead, and its lease ended more than `delayMs` ago by the database's clock.
 * Both are required, so that two sides of a network partition that both reach Postgres do not move each other's data. A
 * single drive is gone if its own node has not been able to use it for `delayMs` (usable-drives.ts). While a node is in
 * maintenance, it is never gone, and its drives only if their repair was hurried.
 */
export async function readDriveStates({ metadata, cluster, delayMs }: AbsenceOptions): Promise<DriveStates> {
  const nodes = new Map((await metadata.nodes.list()).map((node) => [node.nodeId, node]))
  const drives = await metadata.drives.list()
  const isGone = (node: NodeRecord | undefined): boolean =>
    node !== undefined && node.lease !== 'held' && node.awayMs >= delayMs && cluster.isGone(node.nodeId)
  const reachable = new Set(cluster.reachable())
  const gone = drives.filter(({ driveId, nodeId, awayMs }) => {
    const node = nodes.get(nodeId)
    const isPaused = node !== undefined && node.maintenanceLeftMs > 0
    if (!isPaused && isGone(node)) return true
    return awayMs !== null && awayMs >= (isPaused ? HURRIED_MS : delayMs) && !reachable.has(driveId)
  })
  return {
    gone: new Set(gone.map(({ driveId }) => driveId)),
    lost: new Set(drives.filter(({ state }) => state === 'lost').map(({ driveId }) => driveId)),
    drained: new Map(
      drives.flatMap(({ driveId, state, drain }) => (drain === null || state === 'lost' ? [] : [[driveId, drain]])),
    ),
    known: drives.map(({ driveId, nodeId, totalBytes, kind }) => ({
      driveId,
      nodeId,
      zone: nodes.get(nodeId)?.zone ?? '',
      totalBytes,
      ...(kind && { kind }),
    })),
  }
}

/**
 * The drives that would take new shards if all temporarily absent drives were back. The drives of a node that does not
 * answer are included until the node is gone for good. If a node answers but its drive is full or offline, the drive is
 * included for `delayMs` after this process last saw it take shards.
 */
export class ExpectedDrives {
  readonly #options: AbsenceOptions
  readonly #nowMs: () => number
  readonly #startedMs: number
  /** When each drive was last seen to take shards, with its node, zone and size at that time. */
  readonly #seen = new Map<string, { drive: PlacementDrive; ms: number }>()

  constructor(options: AbsenceOptions) {
    this.#options = options
    this.#nowMs = options.nowMs ?? monotonicMs
    this.#startedMs = this.#nowMs()
  }

  /**
   * Records which drives take new shards now. Call it regularly, because the method `of` uses these records to tell how
   * long a drive has been absent.
   */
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
    // For an absent drive, use the size and zone that its node last announced. Placement used those values, and the
    // drive's row in the database may be older.
    return [...placeable, ...away.map((drive) => this.#seen.get(drive.driveId)?.drive ?? drive)].toSorted((a, b) =>
      a.driveId < b.driveId ? -1 : 1,
    )
  }
}
