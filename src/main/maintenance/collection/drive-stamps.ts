/**
 * Lets this node's drives know how far one database has come (rule `drive-stamps`). A stamp is a growing number that is
 * first committed, and then stored on its drive. A database that lacks the stamp of a drive has gone back in time.
 */
import type { DriveId } from '../../../shared/ids.ts'
import type { Journal } from '../../../shared/journal.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { Native } from '../../../shared/native.ts'
import type { DriveStamp, StampComparison, StampTable } from '../../metadata/contract.ts'
import { requestSearch } from '../repair/missing-shards.ts'

export interface DriveStampOptions {
  native: Pick<Native, 'driveMark' | 'setDriveMark'>
  table: StampTable
  /** The global database, or the number of a regional one. */
  database: 'global' | number
  /** Whether the node runs the embedded Postgres. */
  isEmbedded: boolean
  /** The drives of this node that can be read. */
  drives(): DriveId[]
  logger: Logger
  journal?: Journal
}

export class DriveStamps {
  readonly #options: DriveStampOptions
  readonly #mark: string
  readonly #name: string
  /** The running write of each drive. A drive that hangs holds up no comparison. */
  readonly #writes = new Map<DriveId, Promise<void>>()
  #turn: Promise<unknown> = Promise.resolve()
  #last: Pick<StampComparison, 'epoch' | 'isConfirmed'> = { epoch: 0, isConfirmed: true }

  constructor(options: DriveStampOptions) {
    const { database } = options
    this.#options = options
    this.#mark = `stamp-${database}`
    if (database === 'global') this.#name = 'the global database'
    else this.#name = database === 0 ? 'the regional database' : `regional database ${database}`
  }

  /** The database's epoch at the last comparison. */
  get epoch(): number {
    return this.#last.epoch
  }

  /** Says that the database was restored and is not confirmed, as of the last comparison. Otherwise ''. */
  get warning(): string {
    if (this.#last.isConfirmed) return ''
    return (
      `${this.#name} lacks changes that the drives have seen: was it restored? ` +
      'Bring the newest state back if you have it, then run "anvil admin removal confirm"'
    )
  }

  get isEmbedded(): boolean {
    return this.#options.isEmbedded
  }

  /** The epoch of the stamp that the drive has stored. */
  epochOn(driveId: DriveId): number {
    return this.#held([driveId])[0]!.epoch
  }

  /** Whether the drive got its stamp while the node ran the embedded Postgres. */
  isFromEmbedded(driveId: DriveId): boolean {
    return this.#options.native.driveMark(driveId, this.#mark)?.endsWith(' embedded') === true
  }

  /** Compares the database with these open drives, and begins no epoch. */
  compare(drives: readonly DriveId[]): Promise<StampComparison> {
    return this.#options.table.compare(this.#held(drives), false)
  }

  /** Gives the database a new epoch if it has gone back in time. That pauses removal on all nodes. */
  check(): Promise<void> {
    return this.#inTurn(false)
  }

  /** Like `check`, and commits new stamps. `stored` waits for the drives. */
  advance(): Promise<void> {
    return this.#inTurn(true)
  }

  /** Resolves when each drive has stored its stamp or has failed to. */
  async stored(): Promise<void> {
    await Promise.all(this.#options.drives().flatMap((driveId) => this.#writes.get(driveId) ?? []))
  }

  /** Accepts the database as it is. @throws Error if a drive cannot store that */
  async confirm(): Promise<void> {
    await this.check()
    await this.#options.table.confirm()
    await this.stored()
    await this.advance()
    await this.stored()
    const failed = this.#held(this.#options.drives()).find(({ epoch }) => epoch !== this.epoch)
    if (failed !== undefined) throw new Error(`drive ${failed.driveId} has not stored the confirmation: try again`)
  }

  #inTurn(advances: boolean): Promise<void> {
    const mine = this.#turn.then(() => this.#reconcile(advances))
    this.#turn = mine.catch(() => {}) // The caller gets the error, and the next call must still run.
    return mine
  }

  async #reconcile(advances: boolean): Promise<void> {
    const { table, drives, logger, journal, database } = this.#options
    const found = await table.compare(this.#held(drives()), advances)
    if (found.neededEpoch !== null) {
      await table.beginEpoch(found.neededEpoch)
      const text = `${this.#name} is behind the drives: no unused data is removed until an operator has checked it`
      logger.error({}, text)
      journal?.note({ kind: 'database-changed', once: `epoch ${database} ${found.neededEpoch}`, text })
      return this.#reconcile(true)
    }
    this.#last = found
    for (const one of found.stamps.filter(({ driveId }) => !this.#writes.has(driveId))) {
      const write = this.#store(one, found.olderDrives.includes(one.driveId))
        .catch((error: unknown) => logger.warn({ err: error, drive: one.driveId }, 'a drive could not store its stamp'))
        .finally(() => this.#writes.delete(one.driveId))
      this.#writes.set(one.driveId, write)
    }
  }

  async #store({ driveId, epoch, stamp }: DriveStamp, isOlder: boolean): Promise<void> {
    const { native, database, isEmbedded, journal } = this.#options
    // The new stamp hides that the drive was older, so it comes last.
    if (isOlder && database !== 'global') {
      await requestSearch(native, driveId, database)
      journal?.note({
        kind: 'drive-restored',
        details: { drive: driveId },
        text: `drive ${driveId} is older than ${this.#name}, as after a snapshot: the shards that it lacks are rebuilt`,
      })
    }
    await native.setDriveMark(driveId, this.#mark, `${epoch} ${stamp} ${isEmbedded ? 'embedded' : 'external'}`)
  }

  #held(drives: readonly DriveId[]): DriveStamp[] {
    return drives.map((driveId) => {
      const [epoch = 0, stamp = 0] = this.#options.native.driveMark(driveId, this.#mark)?.split(' ').map(Number) ?? []
      return { driveId, epoch, stamp }
    })
  }
}
