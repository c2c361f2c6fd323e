/** The hosts that take part in a restore: finds them, stops them from confirming commits, and reads their drives. */
import { AdminError } from '../../../shared/admin-error.ts'
import type { DriveId, NodeId } from '../../../shared/ids.ts'
import type { Native } from '../../../shared/native.ts'
import type { LogPlace } from '../../../shared/native/wal.ts'
import { isLater, termOf, type Place } from '../../config/metadata-place.ts'
import type { MirrorHost } from '../host.ts'
import { readFromHosts } from '../log/host-logs.ts'
import { untilDriveAnswers } from './drive-connections.ts'
import { mayUnlock, type Attendance } from './fencing.ts'
import {
  DESCRIBE,
  LIST_SHARDS,
  LOCK,
  lockedText,
  NOTE_TIMELINE,
  TIMELINE_MARK,
  UNLOCK,
  type HostState,
  type LockedHost,
} from './participant.ts'

export class RestoreHosts implements Attendance {
  /** The latest place that any host knows. */
  readonly place: Place
  readonly present: ReadonlySet<NodeId>
  readonly #node: MirrorHost
  readonly #states: ReadonlyMap<NodeId, HostState>
  readonly #locked = new Map<NodeId, LockedHost & { atMs: number }>()

  private constructor(node: MirrorHost, states: ReadonlyMap<NodeId, HostState>) {
    this.#node = node
    this.#states = states
    this.present = new Set(states.keys())
    this.place = [...states.values()]
      .map(({ place }) => place)
      .reduce((one, other) => (isLater(other, one) ? other : one))
  }

  /** Asks this node, all that it knows, and all that those know. */
  static async find(node: MirrorHost): Promise<RestoreHosts> {
    const { calls, cluster, nodeId } = node
    const states = new Map([[nodeId, await calls.call(nodeId, DESCRIBE, null)]])
    const asked = new Set([nodeId])
    for (let next = cluster.nodeIds; next.length > 0; next = cluster.nodeIds.filter((one) => !asked.has(one))) {
      for (const one of next) asked.add(one)
      for (const [one, state] of await calls.callEach(next, DESCRIBE, null)) {
        states.set(one, state)
        const unknown = Object.entries(state.nodes).filter(([id]) => id !== nodeId && !(id in cluster.content!.nodes))
        cluster.setNodes(Object.fromEntries(unknown))
      }
    }
    return new RestoreHosts(node, states)
  }

  /** The known nodes that do not answer. */
  get missing(): NodeId[] {
    return this.#node.cluster.nodeIds.filter((nodeId) => !this.present.has(nodeId))
  }

  /** A database that some host still reaches, or ''. */
  get running(): string {
    const current = [...this.#states.values()].filter(({ place }) => !isLater(this.place, place))
    return current.find(({ running }) => running !== '')?.running ?? ''
  }

  /** Whether the embedded Postgres stops when the hosts are locked. */
  get stopsDatabase(): boolean {
    return this.place.host !== null && this.#states.get(this.place.host)?.stopsDatabase === true
  }

  get rosters(): Attendance['rosters'] {
    const remembered = [...this.#states].map(([nodeId, { rosters }]) => [nodeId, rosters] as const)
    return new Map(remembered.filter(([, sets]) => sets.length > 0))
  }

  /** Whether a host was locked by a restore on this node or on a missing one, when the hosts were asked. */
  get hadStaleLocks(): boolean {
    return [...this.#states.values()].some(
      ({ lockedBy }) => lockedBy !== null && (lockedBy === this.#node.nodeId || !this.present.has(lockedBy)),
    )
  }

  /** Ends the locks of restores on missing hosts. Call it only if the operator has stated that those are off. */
  async unlockMissing(): Promise<void> {
    for (const [nodeId, { lockedBy }] of this.#states)
      if (lockedBy !== null && !this.present.has(lockedBy)) await this.#node.calls.call(nodeId, UNLOCK, lockedBy)
  }

  /** Locks all hosts. Every restore does that in the same order, so the first host decides between two of them. */
  async lock(): Promise<void> {
    for (const nodeId of [...this.present].toSorted()) {
      const locked = await this.#node.calls.call(nodeId, LOCK, this.place)
      this.#locked.set(nodeId, { ...locked, atMs: performance.now() })
    }
  }

  /** Ends the locks of this node. Never call it after this node has stored a new place. */
  async unlock(): Promise<void> {
    const current = [...this.present].filter((nodeId) => mayUnlock(this.#states.get(nodeId)!.place, this.place))
    await this.#node.calls.callEach(current, UNLOCK, this.#node.nodeId)
  }

  /** @throws AdminError if a restore on another host that answers has locked a node */
  requireNoOtherRestore(): void {
    const { calls, nodeId } = this.#node
    const holders = [...this.#states.values()].map(({ lockedBy }) => lockedBy)
    const other = holders.find((holder) => holder !== null && holder !== nodeId && !this.present.has(holder))
    if (other != null)
      throw new AdminError(`${lockedText(calls.nameOf(other))}. If that host is off, add --missing-hosts-are-off`)
  }

  /** How long ago any of the locked hosts has last confirmed a commit, at least. */
  get silentMs(): number {
    return Math.min(...[...this.#locked.values()].map(({ silentMs, atMs }) => silentMs + performance.now() - atMs))
  }

  get drives(): DriveId[] {
    return [...this.present].flatMap((nodeId) => this.drivesOf(nodeId))
  }

  drivesOf(nodeId: NodeId): DriveId[] {
    return Object.keys((this.#locked.get(nodeId) ?? this.#states.get(nodeId))?.drives ?? {}) as DriveId[]
  }

  /** The addon, with the marks and the shard lists of all hosts. It reads shards from their drives. */
  async reachDrives(warn: (line: string) => void): Promise<Native> {
    const { native, calls, nodeId: self } = this.#node
    const owners = new Map(
      [...this.present].flatMap((nodeId) => this.drivesOf(nodeId).map((id) => [id, nodeId] as const)),
    )
    for (const nodeId of this.present) if (nodeId !== self) native.setPeer(calls.peer(nodeId))
    for (const [driveId, nodeId] of owners) if (nodeId !== self) native.setRemoteDrive(driveId, nodeId)
    await Promise.all(
      [...owners].map(([driveId, nodeId]) =>
        untilDriveAnswers(native, driveId).catch((error: Error) =>
          warn(`drive ${driveId} of ${calls.nameOf(nodeId)} cannot be read: ${error.message}`),
        ),
      ),
    )
    return {
      ...native,
      driveMark: (driveId, name) => {
        const owner = owners.get(driveId as DriveId)!
        return (this.#locked.get(owner) ?? this.#states.get(owner))!.drives[driveId as DriveId]![name] ?? null
      },
      listShards: (...args) => calls.call(owners.get(args[0] as DriveId)!, LIST_SHARDS, args),
    }
  }

  /** Where the timelines of a log end on each locked host. */
  endsOf(log: number): Map<NodeId, LogPlace[]> {
    return new Map([...this.#locked].map(([nodeId, { ends }]) => [nodeId, ends.filter((end) => end.log === log)]))
  }

  /** Reads the next part of a log from any host that has it. The result is empty at a gap, and at the end. */
  readLog(from: LogPlace): Promise<Buffer> {
    return readFromHosts(this.#node, this.endsOf(from.log), from)
  }

  /**
   * Chooses a timeline above all that a restore or a failover has used, and records it on the drives. Even a failed restore
   * can leave a log with this number on them.
   */
  async nextTimeline(log: number, least: number, warn: (line: string) => void): Promise<number> {
    const marks = [...this.#locked.values()].flatMap(({ drives }) => Object.values(drives))
    const used = [...this.endsOf(log).values()].flat().map(({ timeline }) => timeline)
    const terms = [termOf(this.place), ...[...this.#locked.values()].map(({ fencedTerm = 0 }) => fencedTerm)]
    const next = Math.max(least, ...used, ...terms, ...marks.map((its) => Number(its[TIMELINE_MARK] ?? 0))) + 1
    for (const its of marks) its[TIMELINE_MARK] = String(next)
    for (const nodeId of this.present) (await this.#node.calls.call(nodeId, NOTE_TIMELINE, next)).forEach(warn)
    return next
  }
}
