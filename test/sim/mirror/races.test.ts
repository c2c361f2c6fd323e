/**
 * Orders of events that random faults almost never produce. Each test arranges one, and the seed decides the timing.
 * The comment above a test names the check that it needs, and says what happens without that check.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { restore } from './commands.ts'
import type { Host } from './host.ts'
import { build, loseDatabase, recover, tick } from './scenario.ts'
import { World, type Work } from './world.ts'

const SEEDS = 20
/** Long enough for a failover, a restore or a change of the roster. */
const STEP_MS = 20_000

// `fenceRefusal`, 'locked'. Without it, the failover and the restore begin the same timeline. The candidate's drive then
// holds another history, so its receiver cannot join the mirror again.
test('a standby tries to take over while a restore has locked the other hosts', () =>
  withEachSeed({ count: 3, isLeased: true }, (world, n0, _n1, n2) => {
    loseDatabase(world, n0)
    n2.side = 1
    const pause = new Pause()
    world.spawn(n0, restore(world, n0, { afterLocks: pause.wait() }))
    reach(world, 'the locks', () => pause.hasBegun)
    n2.side = 0
    reach(world, "the candidate's own fence", () => n2.fence !== null)
    run(world)
    pause.end()
    reach(world, 'the end of the restore', () => !n0.isRestoring)
  }))

// `isOnTimelineOf`. Without it, two timelines fork from the first one. A restore follows only the earlier fork, and
// loses the writes behind the later one.
test('a new primary is lost before the other standby has followed it', () =>
  withEachSeed({ count: 3, isLeased: true }, (world, n0, n1, n2) => {
    loseDatabase(world, n0)
    reach(world, 'a failover', () => world.databases.length > 1)
    const [promoted, other] = n1.place.host === n1.id ? [n1, n2] : [n2, n1]
    promoted.tellOthers()
    loseDatabase(world, promoted)
    const before = world.acknowledged.get(0)!
    run(world, () => world.acknowledged.get(0) !== before && other.serves)
    loseDatabase(world, other)
    recover(world, world.nodes)
    const { commit } = world.acknowledged.get(0)!
    world.require(n0.database.log.includes(commit), 'an acknowledged write is lost, although all drives are there')
  }))

// `leastQuorum` after a restart. Without it, the old half commits and serves beside the restored database.
test('half of the hosts are off during a restore, and start again behind a partition', () =>
  withEachSeed({ count: 4, isLeased: false }, (world, n0, n1, n2) => {
    for (const host of [n0, n1]) host.crash()
    world.spawn(n2, restore(world, n2, { areOff: true }))
    reach(world, 'the restored database', () => n2.place.epoch > 0)
    for (const host of [n0, n1]) {
      host.side = 1
      host.start()
    }
    run(world)
  }))

// `lockRefusal`, 'outdated'. Without it, the restore believes that it has stopped the database's host. So it waits for
// no lease, and opens while the new primary still serves.
test('a failover ends after a restore has asked the hosts, and before it locks them', () =>
  withEachSeed({ count: 3, isLeased: true }, (world, n0, n1, n2) => {
    loseDatabase(world, n0)
    n1.standby = null
    n2.side = 1
    const pause = new Pause()
    world.spawn(n0, restore(world, n0, { beforeLocks: pause.wait() }))
    reach(world, 'the answers of the hosts', () => pause.hasBegun)
    n2.side = 0
    reach(world, 'a failover', () => n2.place.host === n2.id && n2.serves)
    n2.side = 1
    pause.end()
    reach(world, 'the end of the restore', () => !n0.isRestoring)
    run(world)
  }))

/** Plays the events on a healthy cluster whose database is on the first host. The cluster must come back afterwards. */
function withEachSeed(
  shape: { count: number; isLeased: boolean },
  play: (world: World, ...hosts: Host[]) => void,
): void {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const world = new World(seed)
    try {
      const hosts = build(world, { ...shape, isEmbedded: true })
      run(world)
      play(world, ...hosts)
      recover(world, hosts)
    } catch (error) {
      assert.fail(`seed ${seed}: ${(error as Error).message}`)
    }
  }
}

/** Runs the cluster for `STEP_MS`, or until `isDone`. Each tick checks the invariants. */
function run(world: World, isDone = (): boolean => false): void {
  const deadlineMs = world.nowMs + STEP_MS
  while (world.nowMs < deadlineMs && !isDone()) tick(world)
}

function reach(world: World, what: string, isReached: () => boolean): void {
  run(world, isReached)
  world.require(isReached(), `the test has waited in vain for ${what}`)
}

/** Holds a command at one of its steps. */
class Pause {
  hasBegun = false
  #hasEnded = false

  end(): void {
    this.#hasEnded = true
  }

  *wait(): Work {
    this.hasBegun = true
    while (!this.#hasEnded) yield 0
  }
}
