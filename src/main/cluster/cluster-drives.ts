/**
 * This node's view of all drives of the region. It tells the placement code which drives take new shards
 * (rule `new-shards`). It tells the shard plane, the part of the addon that transfers shards between nodes, which node
 * has each drive. It also announces this node's drives to the other nodes.
 */
import { EventEmitter } from 'node:events'
import type { DriveId, NodeId } from '../../shared/ids.ts'
import { DRIVE_SIZE_UNIT_BYTES, DRIVES_SEEN_BY_ALL } from '../../shared/limits.ts'
import type { NativePlane, PlanePeerState } from '../../shared/native/plane.ts'
import type { StorageClass } from '../../shared/s3/storage-classes.ts'
import { isNearlyFull, reserveBytes, type LocalDrives } from './drives/local-drives.ts'
import type { Member, MemberDrive, Membership } from './membership/contract.ts'
import type { Logger } from '../../shared/logger.ts'
import { drivesWithRoom } from '../placement/class-plan.ts'
import type { PlacementDrive } from '../placement/erasure-code.ts'
import { driveSpace } from '../placement/full-copies.ts'
import type { DriveView } from '../placement/groups.ts'
import { wholeSteps } from '../placement/slots.ts'
import { parseAddress } from './transport/addresses.ts'

export interface ClusterDrivesOptions {
  nodeId: NodeId
  /** The zone of this node (ANVIL_ZONE). */
  zone: string
  local: Pick<LocalDrives, 'all' | 'everTwoDrives'> & Emitting<'change' | 'measured'>
  membership: Pick<Membership, 'members' | 'announceDrives'> & Emitting<'change'>
  /**
   * The nodes that are registered in the database. A gossip member that is not registered is ignored. Gossip can
   * contain such a member, because nodes of an older version may still spread its record.
   */
  registered: { has(nodeId: NodeId): boolean } & Emitting<'change'>
  plane: Pick<NativePlane, 'setPeer' | 'removePeer' | 'setRemoteDrive' | 'setPeerListener'>
  logger: Logger
}

interface Emitting<Event> {
  on(event: Event, listener: () => void): unknown
  off(event: Event, listener: () => void): unknown
}

/** A drive that can be read, and its node. */
export interface ReachableDrive extends MemberDrive {
  nodeId: NodeId
  zone: string
  /** Whether the drive takes new shards. */
  placeable: boolean
}

/**
 * Free space is checked every SPACE_CHECK_MS. The other nodes are told only if it has changed by more than
 * SPACE_CHANGE_FRACTION of the drive's size.
 */
const SPACE_CHECK_MS = 10_000
const SPACE_CHANGE_FRACTION = 0.01

/**
 * Gossip rounds the sizes of a node with many drives. Placement weighs drives by their size, and all nodes should come to
 * the same result. So the node itself uses the rounded size, too.
 */
const announcedSize = (totalBytes: number, drives: number): number =>
  drives > DRIVES_SEEN_BY_ALL ? totalBytes - (totalBytes % DRIVE_SIZE_UNIT_BYTES) : totalBytes

export const announcementOf = (drives: LocalDrives['all']): MemberDrive[] =>
  drives.flatMap(({ driveId, state, drained, totalBytes, freeBytes, kind }) =>
    driveId !== null && (state === 'online' || state === 'full')
      ? [
          {
            driveId,
            state: drained ? 'drained' : state,
            totalBytes: announcedSize(totalBytes, drives.length),
            freeBytes,
            ...(kind && { kind }),
          },
        ]
      : [],
  )

/** Keeps the view of the region's drives up to date, and emits `change` when the view has changed. */
export class ClusterDrives extends EventEmitter<{ change: [] }> {
  readonly #options: ClusterDrivesOptions
  /**
   * Whether each peer answers on its shard connection, as the addon last reported. A peer has no entry until the first
   * report.
   */
  readonly #answering = new Map<NodeId, PlanePeerState>()
  /**
   * The values that were last sent to the addon, so that only changes are sent again. `#peers` has the process id and
   * addresses of each peer. `#remote` has the node of each remote drive.
   */
  readonly #peers = new Map<NodeId, string>()
  readonly #remote = new Map<DriveId, NodeId>()
  #reachable: readonly ReachableDrive[] = []
  #view: DriveView = { version: 0, drives: [], everTwoDrives: false }
  #announced: MemberDrive[] | null = null
  #turns = 0
  #classes: readonly StorageClass[] = []
  #timer: NodeJS.Timeout | null = null
  #stopped = false

  constructor(options: ClusterDrivesOptions) {
    super()
    this.#options = options
    options.local.on('change', this.#onLocal)
    options.local.on('measured', this.#onMeasured)
    options.membership.on('change', this.#refresh)
    options.registered.on('change', this.#refresh)
    options.plane.setPeerListener((state) => this.#onPeer(state))
    this.#timer = setInterval(this.#onLocal, SPACE_CHECK_MS).unref()
    this.#onLocal()
  }

  /** The drives that placement may use now. */
  view(): DriveView {
    return this.#view
  }

  /**
   * Sets the region's rotation counter, which grows as placement groups fill up. This node writes new blobs to a
   * limited number of drive lists ("slots"). In a large cluster, some slots pick new drives as the counter grows, so
   * that data spreads evenly over all drives (docs/internals/placement.md).
   */
  setTurns(turns: number): void {
    this.#turns = wholeSteps(turns)
    this.#refresh()
  }

  setClasses(classes: readonly StorageClass[]): void {
    this.#classes = classes
    this.#refresh()
  }

  /**
   * The drives that can be read now: this node's own drives, and the drives of nodes that answer on their shard
   * connection.
   */
  get reachable(): readonly ReachableDrive[] {
    return this.#reachable
  }

  /** Whether a node answers on the connection that carries shards. It is always true for this node itself. */
  answers(nodeId: NodeId): boolean {
    return nodeId === this.#options.nodeId || this.#answering.get(nodeId)?.answering === true
  }

  stop(): void {
    this.#stopped = true
    if (this.#timer !== null) clearInterval(this.#timer)
    this.#options.local.off('change', this.#onLocal)
    this.#options.local.off('measured', this.#onMeasured)
    this.#options.membership.off('change', this.#refresh)
    this.#options.registered.off('change', this.#refresh)
  }

  readonly #onLocal = (): void => {
    if (this.#stopped) return
    const now = announcementOf(this.#options.local.all)
    if (this.#announced === null || differs(this.#announced, now)) {
      this.#announced = now
      this.#options.membership.announceDrives(now)
    }
    this.#refresh()
  }

  /**
   * Announces a large change of free space at once, without waiting for SPACE_CHECK_MS. Placement must learn early that
   * drives are nearly full. Small objects are stored as full copies, and Anvil then frees space by rewriting them with
   * the erasure code. That rewrite needs free space itself, which fast uploads could use up first.
   */
  readonly #onMeasured = (): void => {
    if (differs(this.#announced ?? [], announcementOf(this.#options.local.all))) this.#onLocal()
  }

  #onPeer(state: PlanePeerState): void {
    if (this.#stopped || !this.#peers.has(state.nodeId as NodeId)) return
    this.#answering.set(state.nodeId as NodeId, state)
    this.#refresh()
  }

  readonly #refresh = (): void => {
    if (this.#stopped) return
    const { nodeId, zone, local, membership } = this.#options
    const peers = membership.members.filter((member) => !member.self && this.#isPeer(member))
    this.#tellPeers(peers)
    const reachable: ReachableDrive[] = announcementOf(local.all).map((drive) => ({
      ...drive,
      nodeId,
      zone,
      placeable: drive.state === 'online',
    }))
    const own = new Set(reachable.map((drive) => drive.driveId))
    const owners = ownersOf(peers)
    this.#tellDrives(owners, own)
    for (const [driveId, { member, drive }] of owners) {
      if (own.has(driveId) || !this.answers(member.nodeId)) continue
      reachable.push({
        ...drive,
        nodeId: member.nodeId,
        zone: member.zone,
        placeable: drive.state === 'online' && member.state === 'alive',
      })
    }
    this.#reachable = reachable.sort((a, b) => (a.driveId < b.driveId ? -1 : 1))
    this.#refreshView()
  }

  /**
   * Whether to keep the shard connection to a member. A member that gossip reports as dead or as left is kept while it
   * still answers, so that a leaving node can finish its work.
   */
  #isPeer({ nodeId, state }: Member): boolean {
    return this.#options.registered.has(nodeId) && (state === 'alive' || state === 'suspect' || this.answers(nodeId))
  }

  #tellPeers(peers: readonly Member[]): void {
    const { plane, logger } = this.#options
    for (const { nodeId, processId, addrs } of peers) {
      const told = `${processId} ${addrs.join(' ')}`
      if (this.#peers.get(nodeId) === told) continue
      this.#peers.set(nodeId, told)
      const dialled = addrs.flatMap((addr) => parseAddress(addr) ?? []).map(({ host, port }) => ({ host, port }))
      if (dialled.length === 0)
        logger.warn(
          { node: nodeId, addrs },
          `node ${nodeId} announces no address at which its drives can be reached (PUBLIC_ADDRS)`,
        )
      plane.setPeer({ nodeId, processId, addrs: dialled })
    }
    const there = new Set(peers.map((peer) => peer.nodeId))
    for (const nodeId of [...this.#peers.keys()].filter((one) => !there.has(one))) {
      this.#peers.delete(nodeId)
      this.#answering.delete(nodeId)
      plane.removePeer(nodeId)
    }
  }

  #tellDrives(owners: ReadonlyMap<DriveId, Owner>, own: ReadonlySet<DriveId>): void {
    const { plane } = this.#options
    for (const [driveId, { member }] of owners) {
      if (own.has(driveId) || this.#remote.get(driveId) === member.nodeId) continue
      this.#remote.set(driveId, member.nodeId)
      plane.setRemoteDrive(driveId, member.nodeId)
    }
    for (const driveId of [...this.#remote.keys()].filter((one) => own.has(one) || !owners.has(one))) {
      this.#remote.delete(driveId)
      plane.setRemoteDrive(driveId, null)
    }
  }

  #refreshView(): void {
    const placeable: PlacementDrive[] = this.#reachable
      .filter((drive) => drive.placeable)
      .map(({ driveId, nodeId, zone, totalBytes, kind }) => ({
        driveId,
        nodeId,
        zone,
        totalBytes,
        ...(kind && { kind }),
      }))
    // Only with kinds do some drives fill up long before the others.
    const nearlyFull = this.#classes.some(({ kind }) => kind !== null) ? this.#reachable.filter(isNearlyFull) : []
    const drives = drivesWithRoom(placeable, new Set(nearlyFull.map(({ driveId }) => driveId)))
    // The drive of a new node counts only when it can be used. Otherwise writes would be refused until then.
    const everTwoDrives = this.#view.everTwoDrives || this.#options.local.everTwoDrives || this.#reachable.length > 1
    const { version, ...before } = this.#view
    const space = driveSpace(
      this.#reachable.map((drive) => ({ ...drive, reserveBytes: reserveBytes(drive.totalBytes) })),
    )
    const now = {
      drives,
      everTwoDrives,
      nodeId: this.#options.nodeId,
      turns: this.#turns,
      space,
      classes: this.#classes,
    }
    if (version > 0 && JSON.stringify(before) === JSON.stringify(now)) return
    this.#view = { version: version + 1, ...now }
    this.emit('change')
  }
}

interface Owner {
  member: Member
  drive: MemberDrive
}

/**
 * Finds the node of each drive. A drive that was moved to another host may be announced by two nodes. Then a live node
 * is preferred, and after that the node that started last.
 */
function ownersOf(peers: readonly Member[]): Map<DriveId, Owner> {
  const owners = new Map<DriveId, Owner>()
  const rank = ({ state, startedMs }: Member): number => (state === 'alive' ? 1e15 : 0) + startedMs
  for (const member of peers) {
    for (const drive of member.drives) {
      const other = owners.get(drive.driveId)
      if (other === undefined || rank(member) > rank(other.member)) owners.set(drive.driveId, { member, drive })
    }
  }
  return owners
}

function differs(before: readonly MemberDrive[], now: readonly MemberDrive[]): boolean {
  return (
    before.length !== now.length ||
    now.some((drive, i) => {
      const old = before[i]!
      return (
        old.driveId !== drive.driveId ||
        old.state !== drive.state ||
        old.kind !== drive.kind ||
        Math.abs(old.totalBytes - drive.totalBytes) > drive.totalBytes * SPACE_CHANGE_FRACTION ||
        isNearlyFull(old) !== isNearlyFull(drive) ||
        Math.abs(old.freeBytes - drive.freeBytes) > drive.totalBytes * SPACE_CHANGE_FRACTION
      )
    })
  )
}
