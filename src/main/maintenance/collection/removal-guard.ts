/**
 * Rule `lesser-database`: no data is removed if the database may lack the newest commits. Drives remember the Postgres
 * system id and the highest timeline that they have seen. After either has changed, removal pauses until an operator
 * confirms.
 */
import type { DriveId } from '../../../shared/ids.ts'
import type { Journal } from '../../../shared/journal.ts'
import type { Native } from '../../../shared/native.ts'
import type { DatabaseIdentity, MetadataPart } from '../../metadata/contract.ts'

/** The name of the mark on a drive that remembers the database with this number. */
const markName = (database: number): string => (database === 0 ? 'database' : `database-${database}`)

export interface RemovalGuardOptions {
  native: Pick<Native, 'driveMark' | 'setDriveMark'>
  /** Which of the region's databases this is. @default 0 */
  database?: number
  metadata: MetadataPart<{ database: 'identity' }>
  drives(): DriveId[]
  /** Why a commit that a removal relies on could still be lost; '' if it could not. @default '' */
  atRisk?: () => string
  journal?: Journal
}

export class RemovalGuard {
  readonly #options: RemovalGuardOptions
  readonly #mark: string
  /** Why removal is paused; '' when it is not. */
  reason = ''

  constructor(options: RemovalGuardOptions) {
    this.#options = options
    this.#mark = markName(options.database ?? 0)
  }

  /**
   * The database that a removal may rely on now. Pass it as `under` to the calls that finish the removal. null: removal
   * is paused, and `reason` says why. Marks drives that have never seen a database. A node without drives knows no
   * earlier database, so it leaves removals to the others.
   */
  async database(): Promise<DatabaseIdentity | null> {
    const { native, drives } = this.#options
    const identity = await this.#options.metadata.database.identity()
    if (!identity.readWrite) return this.#pause('the database is read-only')
    const remembering = drives()
    if (remembering.length === 0) return this.#pause('no drive of this node is online that remembers the database')
    for (const driveId of remembering) {
      const seen = native.driveMark(driveId, this.#mark)
      if (seen === null) await native.setDriveMark(driveId, this.#mark, markOf(identity))
      else if (seen !== markOf(identity)) {
        this.#options.journal?.note({
          kind: 'database-changed',
          once: `database ${seen} ${markOf(identity)}`,
          details: { before: seen, now: markOf(identity) },
          text:
            'the regional database was restored, or a standby was promoted: ' +
            'no unused data is removed until an operator has checked it',
        })
        return this.#pause(
          `drive ${driveId} knew database ${seen}, this is ${markOf(identity)}: was it restored or promoted? ` +
            'Check it, then run "anvil admin removal confirm"',
        )
      }
    }
    this.reason = this.#options.atRisk?.() ?? ''
    return this.reason === '' ? identity : null
  }

  /** An operator has checked the database. From now on, its identity is the right one. */
  async confirm(): Promise<void> {
    const mark = markOf(await this.#options.metadata.database.identity())
    for (const driveId of this.#options.drives()) await this.#options.native.setDriveMark(driveId, this.#mark, mark)
  }

  #pause(reason: string): null {
    this.reason = reason
    return null
  }
}

const markOf = (identity: DatabaseIdentity): string => `${identity.systemId}/${identity.timeline}`
