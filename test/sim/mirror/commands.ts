/** A restore, a handover, a stop and `resume` in the simulator. They take each decision with the real code. */
import { isLater, termOf, type Place } from '../../../src/main/config/metadata-place.ts'
import { settingText, withNewHost } from '../../../src/main/mirror/log/quorum.ts'
import { forksFrom, isEndOfLog } from '../../../src/main/mirror/log/timelines.ts'
import {
  isOnlyDatabase,
  leaseWaitMs,
  lockRefusal,
  mayBegin,
  mayUnlock,
} from '../../../src/main/mirror/restore/fencing.ts'
import { isWitnessed } from '../../../src/main/mirror/restore/wholeness.ts'
import type { WalPlace } from '../../../src/shared/native/wal.ts'
import { Database } from './database.ts'
import type { Host } from './host.ts'
import { LEASE_MS, type Work, type World } from './world.ts'

interface RestoreOptions {
  /** Whether the operator has stopped the database's host for it, which has handed the database over. */
  isPlanned?: boolean
  /** Whether the operator states that the missing hosts are off. By default, only if they are gone for good. */
  areOff?: boolean
  /** The restore waits for this work after it has asked the hosts. */
  beforeLocks?: Work
  /** The restore waits for this work before it reads the log. */
  afterLocks?: Work
}

export function* restore(world: World, on: Host, options: RestoreOptions = {}): Work {
  if (on.isRestoring) return
  on.isRestoring = true
  const present = world.nodes.filter((host) => world.reaches(on, host))
  const latest = present.map((host) => host.place).reduce((one, other) => (isLater(other, one) ? other : one))
  const current = present.filter((host) => mayUnlock(host.place, latest))
  const hasOwn = on.place.host === on.id && !on.database.isDestroyed
  const next = hasOwn ? null : yield* restoreWith(world, on, present, latest, options)
  if (next !== null) {
    // This ends the processes of the node. The others hear of it unless a fault comes first.
    on.adopt(next)
    if (world.random.chance(0.8)) on.tellOthers()
    return
  }
  for (const host of current) if (host.lockedBy === on.id && world.reaches(on, host)) host.lockedBy = null
  on.isRestoring = false
}

function* restoreWith(
  world: World,
  on: Host,
  present: Host[],
  place: Place,
  options: RestoreOptions,
): Work<Place | null> {
  const missing = world.nodes.filter((host) => !present.includes(host))
  const rosters = new Map(present.filter((host) => host.rosters.length > 0).map((host) => [host.id, host.rosters]))
  const hosts = { place, present: new Set(present.map(({ id }) => id)), missing: missing.map(({ id }) => id), rosters }
  const { isPlanned = false, areOff = missing.length > 0 && missing.every(({ isDestroyed }) => isDestroyed) } = options
  for (const host of present.filter(({ lockedBy }) => lockedBy !== null && !hosts.present.has(lockedBy))) {
    if (!areOff) return null
    host.lockedBy = null
  }
  const old = present.find((host) => host.place === place)?.database ?? on.database
  const isHostThere = present.some(({ id }) => id === place.host)
  const runs = (isHostThere && !old.isDestroyed) || present.some((host) => host.database === old && old.answers(host))
  if (runs && !(isPlanned && isHostThere)) return null
  if (!areOff && !mayBegin(hosts, true)) return null

  const backup = world.databases
    .filter((one) => one.hasBackup && one.place.epoch <= place.epoch)
    .toSorted((a, b) => a.place.epoch - b.place.epoch || a.timeline - b.timeline)
    .at(-1)
  if (backup === undefined) return null
  const locked: LockedHost[] = []
  // Asking the hosts can take so long that another restore ends meanwhile.
  if (world.random.chance(0.2)) yield world.random.between(1, 80) * 100
  yield* options.beforeLocks ?? []
  for (const host of present) {
    yield* world.delay()
    if (!world.reaches(on, host) || lockRefusal(host, place, on.id) !== null) return null
    locked.push(lock(world, host, on, backup.place.epoch))
  }
  yield* options.afterLocks ?? []
  yield world.random.between(1, 10) * 100
  const ends = locked.flatMap((one) => one.ends)
  const path = backup.place.epoch === place.epoch ? forksFrom(backup.timeline, place, ends) : []
  const replayed = [backup, ...path].map(({ timeline }) => timeline)
  const source = path.length === 0 ? backup : world.databases.find((one) => one.place.forks?.at(-1) === path.at(-1))!
  const { timeline } = source
  const end = Math.max(source.base, ...ends.filter((one) => one.timeline === timeline).map((one) => one.position))
  const nextTimeline = Math.max(timeline, termOf(place), ...locked.map(({ usedTimeline }) => usedTimeline)) + 1
  for (const host of present) host.timelineMark = nextTimeline
  const roster = source.rosterAt(end)
  const evidence = locked.map(({ host, ends: its, isDriveNew }) => ({
    nodeId: host.id,
    present: 1,
    missing: Number(isDriveNew),
    hasLog: its.some((one) => replayed.includes(one.timeline)),
  }))
  const isWhole =
    roster.epoch >= place.epoch &&
    isEndOfLog({ timeline, position: end }, place, ends) &&
    (world.nodes.length === 1 ? !on.hasGapNote : isWitnessed(roster, evidence))
  if (!isWhole && !areOff && !isOnlyDatabase(hosts, roster)) return null
  yield leaseWaitMs(hosts, LEASE_MS, world.nowMs - Math.max(...locked.map(({ confirmedMs }) => confirmedMs)))
  if (on.lockedBy !== on.id) return null

  world.say(
    `${on.id} restores epoch ${source.place.epoch} with ${[...hosts.present].join()}, whole: ${isWhole}, stated off: ${areOff}, last members: ${roster.members.join()}`,
  )
  world.count(isWhole ? 'whole restores' : 'other restores')
  if (source.place.epoch > 0) world.count('restores of a restored database')
  if (path.length > 0) world.count('restores across a failover')
  world.require(!isWhole || source.hasAcknowledged(end), 'a whole restore lacks an acknowledged write')
  world.require(!old.isReplaced || areOff, 'two restores have replaced the same database')
  world.successors.set(place.epoch, open(world, on, source, end, nextTimeline))
  return old.successor!.place
}

interface LockedHost {
  host: Host
  ends: WalPlace[]
  isDriveNew: boolean
  confirmedMs: number
  /** The highest timeline that a restore or a failover has used, as far as the host knows. */
  usedTimeline: number
}

function lock(world: World, host: Host, by: Host, epoch: number): LockedHost {
  host.lockedBy = by.id
  host.disconnect()
  for (const one of world.databases) if (one.machine === host && one.place.host !== null) one.stop(0)
  const { isDriveNew, confirmedMs, timelineMark, fence, held } = host
  const usedTimeline = Math.max(timelineMark, fence?.term ?? 0, ...[...held.keys()].map(({ timeline }) => timeline))
  return { host, ends: host.endsIn(epoch), isDriveNew, confirmedMs, usedTimeline }
}

function open(world: World, on: Host, source: Database, end: number, timeline: number): Database {
  const roster = source.rosterAt(end)
  const epoch = world.databases.length
  const place = { epoch, turn: 0, host: on.id, urls: null, replacedLogs: [], isLeased: on.place.isLeased }
  const emptied = { ...roster, version: roster.version + 1, epoch, members: [], previous: null, invited: [] }
  on.hasGapNote = false
  return new Database(world, place, on, [...source.log.slice(0, end), { roster: emptied }], timeline)
}

export function* handOver(world: World, from: Host, to: Host): Work {
  const { database, place: before } = from
  const isReady = database.answers(from) && database.answers(to) && from.machine.state !== null
  if (from === to || before.host !== from.id || !isReady || from.machine.awaited.length > 0) return
  // If this node crashes now, its database starts again after this time.
  database.stop(3000)
  yield* world.delay()
  database.downUntilMs = 0
  if (database.isUp || database.isDestroyed || !world.reaches(from, to)) return
  if (from.lockedBy !== null || from.place !== before) return
  world.say(`${from.id} hands the database to ${to.id}`)
  world.count('handovers')
  from.place = database.place = { ...before, turn: before.turn + 1, host: to.id }
  database.machine = to
  database.setting = withNewHost(database.setting, from.id, to.id)
  database.waitsForOwnDrives = false
  database.slots.clear()
  yield* world.delay()
  from.tellOthers()
}

export function* stop(world: World, host: Host): Work {
  if (world.random.chance(0.7)) yield* handOver(world, host, world.random.pick(world.nodes))
  host.machine.leave()
  host.lookNow()
  yield 200
  for (let left = 40; left > 0 && host.machine.shouldStay; left--) yield (host.lookNow(), 100)
  host.crash()
}

/** The operator states that the hosts which commits wait for are off. */
export function* resume(world: World, keeper: Host): Work {
  const { database, machine } = keeper
  const isGone = (nodeId: string): boolean => world.nodes.some(({ id, isDestroyed }) => id === nodeId && isDestroyed)
  if (!keeper.isBetweenLooks || keeper.isResuming) return
  liftFences(world, keeper)
  if (database.lock?.host !== keeper || machine.awaited.length === 0 || !machine.awaited.every(isGone)) return
  const { setting, change } = machine.keeper.resumption(machine.state!)
  world.say(`${keeper.id} resumes with ${change.members!.join()}`)
  world.count('resumptions')
  // What the hosts that are gone have written after a failover is gone with them.
  if (!database.hasAcknowledged()) world.acknowledged.delete(database.place.epoch)
  database.setting = settingText(setting)
  keeper.isResuming = true
  yield* database.changeRoster(keeper, null, change)
  keeper.isResuming = false
}

/** The operator's statement is true only if all missing hosts are gone for good. */
function liftFences(world: World, host: Host): void {
  const running = world.nodes.filter((other) => world.reaches(host, other))
  const isTrue = world.nodes.every((other) => running.includes(other) || other.isDestroyed)
  if (!isTrue || running.length === world.nodes.length || !running.some(({ isFenced }) => isFenced)) return
  for (const other of running) if (other.place.epoch === host.place.epoch) host.adopt(other.place)
  const { place, database } = host
  if (place.host !== host.id || !database.isUp || running.some((one) => one !== host && one.isCandidate)) return
  if (!database.hasAcknowledged()) world.acknowledged.delete(place.epoch)
  host.tellOthers()
  for (const other of running) if (other.isFenced) other.fence = { ...other.fence!, isLifted: true }
}
