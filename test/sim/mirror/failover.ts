/** Heartbeats, standbys and failovers in the simulator. They take each decision with the real code. */
import { isLater, termOf } from '../../../src/main/config/metadata-place.ts'
import {
  fenceRefusal,
  firstSetting,
  isFencedFrom,
  isOnTimelineOf,
  isSuspected,
  nextClaim,
  placeOfTerm,
  primaryLeaseLeftMs,
  stopsRivals,
  SUSPECT_MS,
} from '../../../src/main/mirror/failover/rules.ts'
import { settingText } from '../../../src/main/mirror/log/quorum.ts'
import { setsOf } from '../../../src/main/mirror/log/roster.ts'
import { isEndOfLog } from '../../../src/main/mirror/log/timelines.ts'
import { isWitnessed } from '../../../src/main/mirror/restore/wholeness.ts'
import { Database } from './database.ts'
import type { Host } from './host.ts'
import type { Work, World } from './world.ts'

const POSTGRES_SILENT_MS = 5000

/** Does what heartbeats.ts does. */
export function* sendHeartbeats(world: World, node: Host): Work {
  let grant: { lease: string; atMs: number } | null = null
  for (; ; yield 400) {
    const host = world.nodes.find(({ id }) => id === node.place.host)
    const askedMs = world.nowMs
    if (host === undefined || node.place.isLeased !== true) continue
    yield* world.delay()
    const { place } = host
    const isAlive = place.host === host.id && world.nowMs - host.answeredMs < POSTGRES_SILENT_MS
    if (!world.reaches(node, host) || world.nowMs < node.noHeartbeatsUntilMs || !isAlive || host.lockedBy !== null)
      continue
    const timestamp = { lease: `${host.processes} ${host.id} ${termOf(place)} ${place.turn}`, atMs: world.nowMs }
    const lease = host.machine.leaseIn(place, world.nowMs)
    if (grant?.lease === timestamp.lease) lease.granted(node.id, grant.atMs)
    const leftMs = lease.issue(world.nowMs)
    yield* world.delay()
    if (place.epoch !== node.place.epoch || termOf(place) !== termOf(node.place) || host.id !== node.place.host)
      continue
    node.heardMs = world.nowMs
    node.primaryLeaseUntilMs = Math.max(node.primaryLeaseUntilMs, askedMs + leftMs)
    if (node.isFenced || node.lockedBy !== null) continue
    grant = timestamp
    node.grantedMs = world.nowMs
  }
}

/** A standby streams by itself, so it may be behind the receivers or ahead of them. */
export function* keepStandby(world: World, node: Host): Work {
  for (; ; yield world.random.between(1, 10) * 100) {
    const { database, place } = node
    if (place.host === node.id) node.standby = null
    else if (place.isLeased === true && !node.isCandidate && database.answers(node))
      node.standby = { database, position: database.log.length }
  }
}

/** Does what failover.ts does. */
export function* watchPrimary(world: World, node: Host): Work {
  for (; ; yield world.random.between(3, 10) * 100) {
    const isAnyFenced = world.nodes.some((other) => world.reaches(node, other) && other.isFenced)
    if (node.place.host === node.id && isAnyFenced) yield* attempt(node, stayPrimary(world, node))
    else if (world.nowMs - node.heardMs >= SUSPECT_MS) yield* attempt(node, takeOver(world, node, false))
  }
}

export function* attempt(node: Host, work: Work): Work {
  if (node.isCandidate || node.lockedBy !== null || node.machine.state === null) return
  node.isCandidate = true
  yield* work
  node.isCandidate = false
}

/** @param isNeedless whether the candidate goes on although others reach the primary. No rule may rest on suspicion */
export function* takeOver(world: World, node: Host, isNeedless: boolean): Work {
  const { standby, place: before } = node
  const asked = ask(world, node)
  if (standby === null || node.place !== before || before.host === node.id) return
  const silence = new Map(asked.map(({ id, heardMs }) => [id, world.nowMs - heardMs]))
  if (!isNeedless && !isSuspected(setsOf(node.machine.state!.roster), silence)) return
  const { database: old } = standby
  if (!isOnTimelineOf(before, old.timeline)) return
  const fenced = yield* fence(world, node, asked, old)
  if (fenced === null) return
  yield* world.delay()
  const end = Math.max(standby.position, ...fenced.hosts.map(({ end: its }) => its ?? 0))
  const roster = old.rosterAt(end)
  const evidence = fenced.hosts.map(({ id, end: its, isDriveNew }) => ({
    nodeId: id,
    present: 1,
    missing: Number(isDriveNew),
    hasLog: its !== undefined,
  }))
  if (!isEndOfLog({ timeline: old.timeline, position: end }, before, fenced.ends)) return
  if (roster.epoch < before.epoch || !isWitnessed(roster, evidence)) return
  node.standby = null
  yield Math.max(0, fenced.leaseEndMs - world.nowMs)
  if (!fenced.isCurrent()) return
  const { term } = node.fence!
  const place = placeOfTerm(before, node.fence!, { timeline: term, parent: old.timeline, position: end })
  const database = new Database(world, place, node, old.log.slice(0, end), term)
  database.setting = settingText(firstSetting(roster, node.id))
  world.say(`${node.id} takes over in term ${term} with ${fenced.hosts.map(({ id }) => id).join()}, up to ${end}`)
  world.count(place.forks!.length > 1 ? 'further failovers' : 'first failovers')
  node.adopt(place)
  if (world.random.chance(0.8)) node.tellOthers()
}

function* stayPrimary(world: World, node: Host): Work {
  const { database, place: before } = node
  const asked = ask(world, node)
  if (node.place !== before || !database.isUp) return
  const fenced = yield* fence(world, node, asked, database)
  if (fenced === null || !database.isUp || !fenced.isCurrent()) return
  const place = placeOfTerm(before, node.fence!, null)
  const ids = fenced.hosts.map(({ id }) => id)
  if (!stopsRivals(ids, setsOf(database.read().roster))) return
  if (!isEndOfLog({ timeline: database.timeline, position: database.log.length }, place, fenced.ends)) return
  world.say(`${node.id} stays the primary in term ${place.term} with ${ids.join()}`)
  world.count('overruled failovers')
  node.adopt(place)
  if (world.random.chance(0.8)) node.tellOthers()
}

function ask(world: World, node: Host): Host[] {
  const asked = world.nodes.filter((other) => world.reaches(node, other))
  for (const other of asked) node.adopt(other.place)
  node.tellOthers()
  return asked
}

/** Does what candidate.ts does. The Raft group is a value that a majority of the living hosts can change. */
function* fence(world: World, node: Host, asked: readonly Host[], database: Database) {
  const before = node.place
  const fences = asked.flatMap((other) => other.fence ?? [])
  const used = Math.max(database.timeline, ...asked.map(({ timelineMark }) => timelineMark))
  yield* world.delay()
  const living = world.nodes.filter(({ isDestroyed }) => !isDestroyed)
  if (2 * living.filter((other) => world.reaches(node, other)).length <= living.length) return null
  const last = world.claim
  const rival = world.nodes.find((one) => one !== node && one.id === last.candidate && world.reaches(node, one))
  if (rival !== undefined && last.term > termOf(before) && (rival.isCandidate || isLater(rival.place, before)))
    return null
  world.claim = nextClaim(last, node.id, before, used, fences)
  const wanted = { epoch: before.epoch, term: world.claim.term, by: node.id }
  const hosts = []
  const ends = []
  let leaseEndMs = 0
  for (const other of world.random.some(asked, asked.length)) {
    yield* world.delay()
    if (!world.reaches(node, other) || fenceRefusal(other, before, wanted) !== null) continue
    other.fence = wanted
    if (isFencedFrom(other.place, wanted)) other.stopReceiving()
    hosts.push({ id: other.id, end: other.held.get(database), isDriveNew: other.isDriveNew })
    ends.push(...other.endsIn(before.epoch))
    leaseEndMs = Math.max(leaseEndMs, world.nowMs + primaryLeaseLeftMs([world.nowMs - other.grantedMs]))
  }
  const isCurrent = (): boolean => node.place === before && node.lockedBy === null && node.fence === wanted
  return isCurrent() ? { hosts, ends, leaseEndMs, isCurrent } : null
}
