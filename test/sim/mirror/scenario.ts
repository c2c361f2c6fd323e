/**
 * One run of the mirror's simulator. Hosts crash, pause, stop, lose disks and are cut off, while standbys take over, and
 * operators restore and hand over, at any moment. Then the faults end, and the cluster must come back with a whole mirror.
 */
import type { Roster } from '../../../src/main/mirror/log/roster.ts'
import { handOver, restore, resume, stop } from './commands.ts'
import { Database } from './database.ts'
import { attempt, takeOver } from './failover.ts'
import { Host, sizeFor } from './host.ts'
import { TICK_MS, World } from './world.ts'

const CALM_MS = 3000
const FAULTS_MS = 30_000
const RECOVERY_MS = 120_000
const OPERATOR_MS = 3000

const FIRST_ROSTER: Roster = {
  version: 0,
  epoch: 0,
  log_id: 0,
  region: null,
  host: null,
  members: [],
  previous: null,
  invited: [],
  wanted_quorum: 0,
  drives_per_host: 1,
  server_start: '',
  is_short_of_room: false,
  moved_to: null,
}

/** Returns how often each kind of thing has happened. @throws Error if a rule is broken */
export function play(seed: number): Record<string, number> {
  const world = new World(seed)
  const machines = build(world, randomShape(world))
  const { random } = world
  const faultChance = random.pick([0.02, 0.05, 0.1])
  // Each run leaves some kinds of faults out, so that the others meet more often.
  const kinds = random.some(Object.keys(FAULTS), random.between(3, Object.keys(FAULTS).length))
  // An operator who waits gives the failovers a chance.
  const restoreChance = world.nodes[0]!.place.isLeased === true ? random.pick([0, 0, 0.01, 0.06]) : 0.06
  while (world.nowMs < CALM_MS + FAULTS_MS) {
    tick(world)
    if (world.nowMs < CALM_MS) continue
    const { machine: server } = world.databases.at(-1)!
    if (random.chance(faultChance)) {
      const [kind, host] = [random.pick(kinds), random.chance(0.4) ? server : random.pick(machines)]
      world.say(`${kind}: ${host.id}`)
      FAULTS[kind]!(world, host, machines)
    }
    if (random.chance(0.03)) random.pick(machines).start()
    const impatient = random.pick(world.nodes)
    if (random.chance(restoreChance) && impatient.isOn) world.spawn(impatient, restore(world, impatient))
  }
  world.say('the faults end')
  recover(world, machines)
  return world.counts
}

interface Shape {
  count: number
  isEmbedded: boolean
  /** Whether failovers are on. */
  isLeased: boolean
}

function randomShape(world: World): Shape {
  const count = world.random.pick([1, 2, 3, 3, 4, 4, 5, 6])
  const isEmbedded = count === 1 || world.random.chance(0.7)
  const isLeased = isEmbedded && count >= 3 && world.random.chance(0.7)
  return { count, isEmbedded, isLeased }
}

/** Starts the cluster. Returns the hosts, with that of an operator's server. */
export function build(world: World, { count, isEmbedded, isLeased }: Shape): Host[] {
  const first = isEmbedded ? ('n0' as Host['id']) : null
  const place = { epoch: 0, turn: 0, host: first, urls: null, replacedLogs: [], isLeased }
  for (let i = 0; i < count; i++) world.nodes.push(new Host(world, `n${i}`, place))
  const server = isEmbedded ? world.nodes[0]! : new Host(world, 'server', place)
  new Database(world, place, server, [{ roster: FIRST_ROSTER }], 1).hasBackup = !isEmbedded
  const machines = [...new Set([server, ...world.nodes])]
  for (const host of machines) host.start()
  world.say(`${count} nodes, with ${isEmbedded ? 'the embedded Postgres' : 'a server of the operator'}`)
  return machines
}

const isRunningNode = (world: World, host: Host): boolean => host.isOn && world.nodes.includes(host)
const databasesOn = (world: World, host: Host): Database[] => world.databases.filter(({ machine }) => machine === host)

export function loseDatabase(world: World, host: Host): void {
  if (!world.databases[0]!.hasBackup) return
  for (const database of databasesOn(world, host)) {
    database.isDestroyed = true
    database.stop(0)
  }
}

const FAULTS: Record<string, (world: World, host: Host, machines: Host[]) => void> = {
  crash: (_, host) => host.crash(),
  'crash of Postgres'(world, host) {
    for (const database of databasesOn(world, host)) database.stop(world.random.between(1, 30) * 100)
  },
  pause(world, host) {
    host.pausedUntilMs = world.nowMs + world.random.between(1, 120) * 100
  },
  isolation(world, host) {
    host.side = world.random.between(1, 9)
  },
  partition(world, _, machines) {
    for (const host of machines) host.side = world.random.between(0, 1)
  },
  healing(_world, _host, machines) {
    for (const host of machines) host.side = 0
  },
  'broken stream'(world, host) {
    host.streamBrokenUntilMs = world.nowMs + world.random.between(1, 40) * 100
  },
  'lost drive'(world, host) {
    if (world.nodes.length === 1) return
    host.disconnect()
    host.held.clear()
    host.timelineMark = 0
    host.isDriveNew = true
  },
  'lost database': loseDatabase,
  'lost host'(world, host) {
    if (world.nodes.filter(({ isDestroyed }) => !isDestroyed).length <= 2 || !world.databases[0]!.hasBackup) return
    host.crash()
    host.isDestroyed = true
    loseDatabase(world, host)
  },
  stop(world, host) {
    if (isRunningNode(world, host)) world.spawn(host, stop(world, host))
  },
  handover(world, host) {
    if (isRunningNode(world, host)) world.spawn(host, handOver(world, host, world.random.pick(world.nodes)))
  },
  'lost heartbeats'(world, host) {
    host.noHeartbeatsUntilMs = world.nowMs + world.random.between(1, 80) * 100
  },
  'needless failover'(world, host) {
    if (isRunningNode(world, host)) world.spawn(host, attempt(host, takeOver(world, host, true)))
  },
  'new Raft group'(world) {
    world.claim = { term: 0, candidate: null }
  },
  'planned restore'(world, host) {
    if (isRunningNode(world, host)) world.spawn(host, restore(world, host, { isPlanned: true }))
  },
}

export function tick(world: World): void {
  world.tick()
  for (const host of world.nodes) {
    const { database } = host
    if (!host.serves || !database.answers(host)) continue
    if (database.isReplaced) world.require(false, `${host.id} serves from a database that was replaced`)
    if (!database.hasAcknowledged()) world.require(false, `${host.id} serves from a database that lacks a write`)
  }
}

/** An operator runs what the status advises, until each node writes and the mirror has all its members. */
export function recover(world: World, machines: Host[]): void {
  const [beganMs, living] = [world.nowMs, world.nodes.filter(({ isDestroyed }) => !isDestroyed)]
  for (const host of machines) host.side = host.pausedUntilMs = host.streamBrokenUntilMs = host.noHeartbeatsUntilMs = 0
  const isWhole = (): boolean => {
    const { database } = living[0]!
    if (!database.isUp || living.some((host) => host.writtenMs <= beganMs || host.database !== database)) return false
    const { members, previous } = database.read().roster
    const areLiving = members.every((nodeId) => living.some(({ id }) => id === nodeId))
    return previous === null && areLiving && members.length >= Math.min(living.length, sizeFor(living).members)
  }
  while (!isWhole()) {
    if (world.nowMs > beganMs + RECOVERY_MS) {
      for (const host of living) world.say(summaryOf(host))
      world.require(false, 'the cluster does not come back')
    }
    for (const host of machines) host.start()
    for (let ms = 0; ms < OPERATOR_MS; ms += TICK_MS) tick(world)
    const holder = living.find(({ id }) => living.some(({ lockedBy }) => lockedBy === id))
    const on = holder ?? world.random.pick(living)
    if (on.isOn) world.spawn(on, restore(world, on))
    for (const host of living) if (host.isOn) world.spawn(host, resume(world, host))
  }
}

function summaryOf({ id, place, fence, lockedBy, serves, database }: Host): string {
  const roster = database.isUp ? database.read().roster : null
  const { epoch, term, host } = place
  const [members, previous] = [roster?.members, roster?.previous]
  return JSON.stringify({
    id,
    epoch,
    term,
    host,
    fence,
    lockedBy,
    serves,
    members,
    previous,
    setting: database.setting,
  })
}
