/** A simulated host: its disks, its receiver, its clients, and a node that drives the real state machine. */
import type { Fence } from '../../../src/main/cluster/known-cluster.ts'
import { isLater, type Place } from '../../../src/main/config/metadata-place.ts'
import { isFencedFrom } from '../../../src/main/mirror/failover/rules.ts'
import type { Action } from '../../../src/main/mirror/log/actions.ts'
import type { ClusterPlan } from '../../../src/main/mirror/log/keeper.ts'
import { MirrorMachine } from '../../../src/main/mirror/log/machine.ts'
import { mirrorSize, receiverName, settingText, type MirrorSize } from '../../../src/main/mirror/log/quorum.ts'
import { setsOf } from '../../../src/main/mirror/log/roster.ts'
import type { NodeId } from '../../../src/shared/ids.ts'
import type { WalPlace } from '../../../src/shared/native/wal.ts'
import type { Database } from './database.ts'
import { keepStandby, sendHeartbeats, watchPrimary } from './failover.ts'
import { LEASE_MS, type Process, type Work, type World } from './world.ts'

/** So many commits reach a receiver in one tick. */
const STREAMED = 40

/** The size of the mirror for hosts with one drive each. */
export function sizeFor(hosts: readonly Host[]): MirrorSize {
  const m = Math.min(hosts.length - 1, hosts.length < 4 ? 1 : 2)
  const drives = hosts.map(({ id }) => ({ nodeId: id, driveId: id, zone: '', totalBytes: 1 }))
  return mirrorSize(drives, { k: hosts.length - m, m, keeps: 'node' }, null)
}

export class Host {
  readonly id: NodeId
  isOn = false
  isDestroyed = false
  pausedUntilMs = 0
  /** Hosts on the same side of a partition reach each other. */
  side = 0
  streamBrokenUntilMs = 0
  noHeartbeatsUntilMs = 0

  // On the disks
  place: Place
  lockedBy: NodeId | null = null
  fence: Fence | null = null
  rosters: NodeId[][] = []
  /** How much of each database's log the drive holds. */
  readonly held = new Map<Database, number>()
  /** Whether the drive has taken the place of a lost one, and has not caught up yet. */
  isDriveNew = false
  hasGapNote = false
  /** The highest timeline that a restore has noted on the drive. */
  timelineMark = 0

  // In the node's memory
  machine!: MirrorMachine
  processes = 0
  confirmedMs = 0
  leaseUntilMs = 0
  primaryLeaseUntilMs = 0
  /** When its own look at the server was last answered, when the primary's host, and when it has last granted a lease. */
  answeredMs = 0
  heardMs = 0
  grantedMs = 0
  standby: { database: Database; position: number } | null = null
  isCandidate = false
  isStarted = false
  isRestoring = false
  /** The node does not look at the server while it resumes. */
  isResuming = false
  isBetweenLooks = false
  writtenMs = -Infinity
  #receiving: { database: Database; name: string } | null = null
  #watching!: Process
  readonly #world: World

  constructor(world: World, id: string, place: Place) {
    this.#world = world
    this.id = id as NodeId
    this.place = place
  }

  get isAwake(): boolean {
    return this.isOn && this.#world.nowMs >= this.pausedUntilMs
  }

  get database(): Database {
    const { epoch, forks } = this.place
    return this.#world.databases.find(({ place }) => place.epoch === epoch && place.forks?.at(-1) === forks?.at(-1))!
  }

  get isFenced(): boolean {
    return isFencedFrom(this.place, this.fence)
  }

  /** Where the timelines of an epoch end on the drive. */
  endsIn(epoch: number): WalPlace[] {
    const held = [...this.held].filter(([{ place }]) => place.epoch === epoch)
    return held.map(([{ timeline }, position]) => ({ timeline, position }))
  }

  get serves(): boolean {
    const untilMs = Math.min(this.leaseUntilMs, this.place.isLeased === true ? this.primaryLeaseUntilMs : Infinity)
    return this.isAwake && this.isStarted && this.lockedBy === null && this.#world.nowMs < untilMs
  }

  start(): void {
    const world = this.#world
    if (this.isOn || this.isDestroyed) return
    this.isOn = true
    if (!world.nodes.includes(this)) return
    this.processes++
    this.machine = new MirrorMachine({ self: this.id, host: () => this.place.host })
    this.confirmedMs = this.heardMs = this.grantedMs = world.nowMs
    this.answeredMs = -Infinity
    this.leaseUntilMs = this.primaryLeaseUntilMs = 0
    this.isStarted = this.isRestoring = this.isResuming = this.isCandidate = false
    this.standby = null
    if (this.place.host === this.id) this.database.waitsForOwnDrives = false
    this.#watching = world.spawn(this, this.#watch())
    for (const work of [this.#receive(), this.#watchOwnStream(), this.#write(), this.#askForNews()])
      world.spawn(this, work)
    if (this.place.isLeased === true)
      for (const work of [sendHeartbeats, keepStandby, watchPrimary]) world.spawn(this, work(world, this))
  }

  crash(): void {
    this.isOn = false
    this.#world.kill(this)
    this.disconnect()
    for (const database of this.#world.databases) if (database.machine === this) database.stop(0)
  }

  /** Ends the stream of the log and the keeper's connection. */
  disconnect(): void {
    this.stopReceiving()
    if (this.database.lock?.host === this) this.database.lock = null
  }

  /** After a restore, the node starts again. */
  adopt(place: Place): void {
    if (!isLater(place, this.place)) return
    const isRestore = place.epoch > this.place.epoch
    if (isRestore) this.crash()
    const before = this.database
    if (place.host !== this.place.host) this.heardMs = this.#world.nowMs
    this.place = place
    if (!isRestore && this.database !== before && before.machine === this) {
      before.isDestroyed = true
      before.stop(0)
    }
    if (!isRestore) return this.lookNow()
    this.lockedBy = null
    this.rosters = []
    this.start()
  }

  tellOthers(): void {
    for (const other of this.#world.nodes) if (this.#world.reaches(this, other)) other.adopt(this.place)
  }

  lookNow(): void {
    if (this.isBetweenLooks) this.#watching.wakeMs = Math.min(this.#watching.wakeMs, this.#world.nowMs)
  }

  *#watch(): Work {
    for (;;) {
      while (this.isResuming) yield 0
      this.isBetweenLooks = false
      const { database, machine } = this
      const hasAnswered = yield* this.#look(database)
      if (!hasAnswered && database.lock?.host === this) database.lock = null
      this.isBetweenLooks = true
      if (machine.isBusy && hasAnswered) yield 100
      else yield !hasAnswered || database.lock?.host === this ? 500 : machine.isNamed ? 1500 : 5000
    }
  }

  /** Does what `ServerWatch` does. Returns whether the server has answered. */
  *#look(database: Database): Work<boolean> {
    const world = this.#world
    if (!database.answers(this)) return false
    const [state, starts, isKeeper] = [database.read(), database.starts, database.lock?.host === this]
    const isConnected = (): boolean =>
      database.answers(this) && database.starts === starts && (!isKeeper || database.lock?.host === this)
    if (isKeeper) database.lock!.usedMs = world.nowMs
    yield* world.delay()
    if (this.database !== database) return false
    this.answeredMs = world.nowMs
    const isFenced = this.lockedBy !== null || this.isFenced
    if (!isFenced) this.rosters = setsOf(state.roster)
    const actions = this.machine.see({
      state,
      place: this.place,
      nowMs: world.nowMs,
      plan: isKeeper ? this.#plan() : null,
      own: { epoch: state.roster.epoch, log_id: 0, region: '', host: this.place.host, is_short_of_room: false },
      isHandingOver: false,
      isFenced,
      isKeeper,
      isManaged: false,
      mayAlter: true,
      keepsLog: true,
    })
    for (const action of actions) {
      if (['lock', 'set-standbys', 'drop-slots'].includes(action.kind)) {
        yield* world.delay()
        // A real lock waits for the end of the look, and then ends the connection and the stream.
        if (!isConnected() || this.lockedBy !== null) return false
      }
      if (action.kind !== 'lock') this.#do(action, database)
      else if (database.lock === null) {
        database.lock = { host: this, usedMs: world.nowMs }
        return yield* this.#look(database)
      }
    }
    if (!isFenced) this.#report(database)
    return true
  }

  #do(action: Exclude<Action, { kind: 'lock' }>, database: Database): void {
    switch (action.kind) {
      case 'set-standbys':
        database.setting = settingText(action.setting)
        return this.#world.say(`${this.id} lets commits wait for '${database.setting}'`)
      case 'drop-slots':
        for (const slot of action.slots) if (!database.streams.delete(slot)) database.slots.delete(slot)
        return
      case 'change-roster':
        return void this.#world.spawn(this, this.#changeRoster(action, database))
      case 'receive': {
        const name = receiverName(this.id, this.place.host)
        if (this.#receiving?.name !== name || this.#receiving.database !== database) this.stopReceiving()
        if (!this.isFenced) this.#receiving = { database, name }
        return
      }
      case 'stop-receiving':
        return this.stopReceiving()
    }
  }

  *#changeRoster({ version, change }: Action & { kind: 'change-roster' }, database: Database): Work {
    const world = this.#world
    const { keeper } = this.machine
    yield* world.delay()
    const isConfirmed = yield* database.changeRoster(this, version, change)
    if (change.members !== undefined) {
      world.say(`${this.id} proposes the members ${change.members.join()}: ${isConfirmed ? 'confirmed' : 'unknown'}`)
      world.count('changes of members')
    }
    for (const nodeId of keeper.rosterChanged(isConfirmed, world.nowMs)) {
      const other = world.nodes.find(({ id }) => id === nodeId)!
      if (world.reaches(this, other) && other.lockedBy === null) other.lookNow()
      else keeper.declined(nodeId)
    }
  }

  #report(database: Database): void {
    const { machine } = this
    const report = machine.report({ since: 0, backups: '' })
    if (report === null) return
    const commit = database.commit(this, { report: [this.id, report] })
    this.#world.spawn(
      this,
      (function* () {
        yield* commit
        machine.reported()
      })(),
    )
  }

  #plan(): ClusterPlan {
    const reached = this.#world.nodes.filter((other) => this.#world.reaches(this, other))
    return {
      size: sizeFor(reached),
      candidates: reached.map(({ id, processes }) => ({ nodeId: id, zone: '', processId: String(processes) })),
      unfit: new Set(),
      slow: new Set(),
    }
  }

  stopReceiving(): void {
    const { database, name } = this.#receiving ?? {}
    if (database?.streams.get(name!)?.host === this) database.streams.delete(name!)
    this.#receiving = null
  }

  /** The addon's receiver. */
  *#receive(): Work {
    for (; ; yield this.#world.random.chance(0.1) ? 300 : 0) {
      if (this.#receiving === null) continue
      const { database, name } = this.#receiving
      const stream = database.streams.get(name)
      if (this.#world.nowMs < this.streamBrokenUntilMs && stream?.host === this) database.streams.delete(name)
      if (!database.answers(this) || this.#world.nowMs < this.streamBrokenUntilMs) continue
      if (stream !== undefined && stream.host !== this) continue
      if (stream === undefined && this.#holdsOtherHistory(database)) continue
      const confirmed = Math.min(database.log.length, (this.held.get(database) ?? database.base) + STREAMED)
      const isCatchingUp = stream?.isCatchingUp !== false && confirmed < database.log.length
      this.held.set(database, confirmed)
      this.confirmedMs = this.#world.nowMs
      if (!isCatchingUp) this.isDriveNew = false
      database.slots.add(name)
      database.streams.set(name, { host: this, confirmed, isCatchingUp })
    }
  }

  /** Pieces of the log are named by timeline and position, so a drive cannot hold two histories of one timeline. */
  #holdsOtherHistory(database: Database): boolean {
    return [...this.held.keys()].some((other) => other !== database && other.timeline === database.timeline)
  }

  /** Does what lone-log.ts does, and opens the S3 port when the mirror has started. */
  *#watchOwnStream(): Work {
    const world = this.#world
    for (let starts = 0; ; yield 250) {
      const { database, machine } = this
      if (this.place.host !== this.id) this.isStarted ||= database.hasBackup || database.isPromoted
      if (this.place.host !== this.id || !database.isUp) continue
      if (starts !== this.place.turn + 1) machine.lone.told(database.waitsForOwnDrives)
      starts = this.place.turn + 1
      const own = database.streams.get(receiverName(this.id, this.id))
      const look = { nowMs: world.nowMs, isStreamBroken: own === undefined, copies: 1, isStarted: this.isStarted }
      for (const action of machine.lone.see(look)) {
        yield* world.delay()
        if (action.kind === 'note-gap') this.hasGapNote = true
        else machine.lone.told((database.waitsForOwnDrives = action.waits))
      }
      if (machine.lone.waits !== true || own?.isCatchingUp !== false) continue
      this.isStarted = true
      // After a failover, the node serves before there is a backup of the new timeline.
      const isDue = !database.isPromoted || (this.writtenMs === world.nowMs && this.serves && world.random.chance(0.3))
      database.hasBackup ||= isDue
    }
  }

  /** Each commit renews the lease, and is a client's write if the node serves. */
  *#write(): Work {
    const world = this.#world
    for (; ; yield world.random.between(1, 10) * 100) {
      const { database, serves } = this
      const askedMs = world.nowMs
      const position = yield* database.commit(this, {})
      if (position === null) continue
      this.leaseUntilMs = askedMs + LEASE_MS
      if (!serves) continue
      const commit = database.log[position - 1]!
      const isLost = database.isReplaced && database.successor!.log[position - 1] !== commit
      world.require(!isLost, `${this.id} has acknowledged a write that the restored database lacks`)
      const last = world.acknowledged.get(database.place.epoch)
      if (position > (last?.position ?? 0)) {
        world.require(
          database.hasAcknowledged(),
          `${this.id} has written to a database that lacks an acknowledged write`,
        )
        world.acknowledged.set(database.place.epoch, { position, commit })
      } else {
        const isKept = world.databases.some(({ log }) => log[position - 1] === commit && log.includes(last!.commit))
        world.require(isKept, `${this.id} has acknowledged a write that the new primary lacks`)
      }
      this.writtenMs = world.nowMs
    }
  }

  *#askForNews(): Work {
    const world = this.#world
    for (;;) {
      yield 2000
      const other = world.random.pick(world.nodes)
      if (world.reaches(this, other)) this.adopt(other.place)
    }
  }
}
