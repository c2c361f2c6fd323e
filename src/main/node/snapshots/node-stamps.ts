/** Decides when this node's drives get new stamps of each database (rule `drive-stamps`). */
import { setTimeout as sleep } from 'node:timers/promises'
import { waitAtMost } from '../../../shared/concurrency/timeout.ts'
import { AnvilError } from '../../../shared/errors.ts'
import type { Native } from '../../../shared/native.ts'
import { DriveStamps, type DriveStampOptions } from '../../maintenance/collection/drive-stamps.ts'
import { pauseAmong } from '../../tasks/background.ts'
import type { StorageRuntime } from '../threads/runtime.ts'

export interface NodeStampOptions extends Omit<DriveStampOptions, 'table' | 'database'> {
  native: Native
  storage: Pick<StorageRuntime, 'databases' | 'directory'>
  /** The number of nodes. The more nodes, the less often each one stamps. */
  nodes(): number
  /** How far this node has received the logs of the databases, or 0 if it receives none. */
  walPosition(): number
}

const TICK_MS = 1000
/** A node that sees no change still stamps after this many ticks, because it does not see every change. */
const IDLE_TICKS = 60
/** While a restore is not confirmed, the node looks this often for a confirmation on another host. */
const UNCONFIRMED_TICKS = 5
/** The embedded Postgres counts as changed after this much WAL, without that of the stamps themselves. */
const WAL_STEP_BYTES = 16 * 1024
/** The stamp of one drive writes less WAL than this. What comes beyond it meanwhile is of other commits. */
const MAX_STAMP_WAL_BYTES = 192
/** How long a start waits for the drives, and a stop for the drives and the databases. */
const WAIT_MS = 2000

interface Stamped {
  stamps: DriveStamps
  /** A value that changes when the database has probably changed. */
  activity(): unknown
  isAway(): boolean
}

export class NodeStamps {
  readonly global: DriveStamps
  readonly #options: NodeStampOptions
  readonly #databases = new Map<DriveStampOptions['database'], Stamped>()
  #isRunning = false
  /** The WAL that this node's stamps have written. With many drives, one round fills a step. */
  #ownWalBytes = 0

  constructor(options: NodeStampOptions) {
    const { directory } = options.storage
    this.#options = options
    this.global = new DriveStamps({ ...options, database: 'global', table: directory.stamps })
    this.#databases.set('global', {
      stamps: this.global,
      activity: () => directory.lastChange(),
      isAway: () => directory.health().state === 'away',
    })
  }

  /** The stamps of a regional database. The node must have checked that the database belongs to its region. */
  of(database: number): DriveStamps {
    const known = this.#databases.get(database)
    if (known !== undefined) return known.stamps
    const { native, storage, walPosition } = this.#options
    const { metadata } = storage.databases.get(database)!
    const added: Stamped = {
      stamps: new DriveStamps({ ...this.#options, database, table: metadata.stamps }),
      // The mirror stores WAL as shards, so with a mirror, each stamp changes the number of shards.
      activity: () =>
        walPosition() === 0
          ? native.driveStats().map(({ shards }) => shards)
          : Math.floor((walPosition() - this.#ownWalBytes) / WAL_STEP_BYTES),
      isAway: () => metadata.health().state === 'away',
    }
    this.#databases.set(database, added)
    if (this.#isRunning) void this.#keepStamping(added)
    return added.stamps
  }

  /** Call this when the metadata mirror runs, so that the mirror has every stamp. It may be called again after an error. */
  async start(): Promise<void> {
    const all = [...this.#databases.values()]
    for (const { stamps } of all) await stamps.advance()
    await withinWait(all.map(({ stamps }) => stamps.stored()))
    this.#isRunning = true
    for (const one of all) void this.#keepStamping(one)
  }

  /** Gives the drives their last stamps. Call this before the metadata mirror stops. */
  async stop(): Promise<void> {
    if (!this.#isRunning) return
    this.#isRunning = false
    const answering = [...this.#databases.values()].filter((one) => !one.isAway())
    await withinWait(
      answering.map(async ({ stamps }) => {
        await stamps.stored()
        await this.#tryAdvance(stamps)
        await stamps.stored()
      }),
    )
  }

  async #keepStamping({ stamps, activity }: Stamped): Promise<void> {
    const { drives, nodes } = this.#options
    let seen = ''
    for (let ticksLeft = 0; ;) {
      await sleep(pauseAmong(nodes(), TICK_MS), undefined, { ref: false })
      if (!this.#isRunning) return
      const now = JSON.stringify([activity(), drives(), stamps.epoch])
      if (now === seen && --ticksLeft > 0) continue
      if (!(await this.#tryAdvance(stamps))) continue
      // A commit follows its shards. So one more stamp follows the last change.
      if (now !== seen) ticksLeft = 1
      else ticksLeft = stamps.warning === '' ? IDLE_TICKS : UNCONFIRMED_TICKS
      seen = now
    }
  }

  async #tryAdvance(stamps: DriveStamps): Promise<boolean> {
    const { walPosition, drives } = this.#options
    try {
      const before = walPosition()
      await stamps.advance()
      this.#ownWalBytes += Math.min(Math.max(0, walPosition() - before), MAX_STAMP_WAL_BYTES * drives().length)
      return true
    } catch (error) {
      const level = AnvilError.is(error, 'MetadataUnavailable') || !this.#isRunning ? 'debug' : 'warn'
      this.#options.logger[level]({ err: error }, 'the stamps of the drives could not be committed')
      return false
    }
  }
}

async function withinWait(work: Promise<void>[]): Promise<void> {
  await waitAtMost(WAIT_MS, Promise.all(work))
}
