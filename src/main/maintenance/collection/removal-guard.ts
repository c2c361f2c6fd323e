/**
 * Pauses the removal of data if the database may lack the newest commits, as after a restore or failover
 * (rule `lesser-database`). Shards of those commits would look unused, and would be removed by mistake.
 *
 * To detect this, each drive stores Postgres' system id and timeline. If either changes, removal pauses until the
 * database has a verdict: an operator has confirmed it, or the failover has lost nothing (failover-watch.ts). A snapshot
 * changes neither, so the stamps of the drives raise the timeline then.
 */
import type { DriveId } from '../../../shared/ids.ts'
import type { Journal } from '../../../shared/journal.ts'
import type { Native } from '../../../shared/native.ts'
import type { DatabaseIdentity, DatabaseMark, MetadataPart, Verdict } from '../../metadata/contract.ts'
import type { DriveStamps } from './drive-stamps.ts'

/** The key under which a drive stores the identity of the regional database with this number. */
const markName = (database: number): string => (database === 0 ? 'database' : `database-${database}`)

export interface RemovalGuardOptions {
  native: Pick<Native, 'driveMark' | 'setDriveMark'>
  /** Which of the region's databases this is. @default 0 */
  database?: number
  metadata: MetadataPart<{ verdicts: 'current' | 'confirm' }>
  drives(): DriveId[]
  /** Returns a reason if recent commits could still be lost, so that removals must wait. Otherwise ''. @default '' */
  atRisk?: () => string
  /** The stamps of this database and of the global one. @default snapshots are not noticed */
  stamps?: { own: DriveStamps; global: DriveStamps }
  journal?: Journal
}

/** How the database and the drives of this node stand to each other. */
export interface Standing {
  identity: DatabaseIdentity
  verdict: Verdict
  /** What the drives remember that have not adopted `identity`. */
  otherMarks: DatabaseMark[]
}

const ADVICE = 'was it restored or promoted? Check it, then run "anvil admin removal confirm"'

/** With this reason, only this node removes nothing. The other nodes do the work. */
export const NO_DRIVE = 'no drive of this node is online that remembers the database'

export class RemovalGuard {
  readonly #options: RemovalGuardOptions
  readonly #mark: string
  readonly #name: string
  /** Why removal is paused; '' when it is not. */
  reason = ''
  /** What the last call of `database` has found. */
  standing: Standing | null = null

  constructor(options: RemovalGuardOptions) {
    const { database = 0 } = options
    this.#options = options
    this.#mark = markName(database)
    this.#name = database === 0 ? 'the regional database' : `regional database ${database}`
  }

  /**
   * Returns the identity of the database if data may be removed now. Pass it as `under` to the database calls that
   * finish the removal, so that they can check that the database is still the same. Returns null if removal is paused,
   * and `reason` says why.
   *
   * Also stores the identity on drives that have none yet, or whose identity the verdict covers. A node without drives
   * has no stored identity to compare with, so it always gets null.
   */
  async database(): Promise<DatabaseIdentity | null> {
    const { metadata, drives, stamps } = this.#options
    await stamps?.own.check()
    const { identity, verdict } = await metadata.verdicts.current()
    const remembering = drives()
    const otherMarks = identity.readWrite ? await this.#adopt(remembering, identity, verdict) : []
    this.standing = { identity, verdict, otherMarks }
    if (!identity.readWrite) return this.#pause('the database is read-only')
    this.#notePause(this.standing)
    if (remembering.length === 0) return this.#pause(NO_DRIVE)
    const doubt = doubtOf(this.standing)
    if (doubt !== '') return this.#pause(doubt)
    if (otherMarks.length > 0) return this.#pause('a drive waits for its first stamp of this database')
    this.reason = stamps?.own.warning || stamps?.global.warning || (this.#options.atRisk?.() ?? '')
    return this.reason === '' ? identity : null
  }

  /** Resolves with the reason why the database may lack commits, or with ''. Other pauses of removal do not count. */
  async doubt(): Promise<string> {
    await this.database()
    return doubtOf(this.standing!) || (this.#options.stamps?.own.warning ?? '')
  }

  /** Call this between reading the rows and removing the shards, because the database may be restored at any time. */
  async stillAllows(under: DatabaseIdentity): Promise<boolean> {
    const now = await this.database()
    return now !== null && isSame(now, under)
  }

  /** Records for the whole region that an operator has checked the database, and stores its identity on the drives. */
  async confirm(): Promise<void> {
    const { stamps } = this.#options
    await stamps?.own.confirm()
    if (stamps?.global.warning) await stamps.global.confirm()
    const mark = markText(await this.#options.metadata.verdicts.confirm())
    for (const driveId of this.#options.drives()) await this.#options.native.setDriveMark(driveId, this.#mark, mark)
  }

  /** Stores the identity on the drives that may have it. Returns what the others remember. */
  async #adopt(drives: readonly DriveId[], identity: DatabaseMark, verdict: Verdict): Promise<DatabaseMark[]> {
    const { native, stamps } = this.#options
    const isAccepted = verdict.doubt === '' && isSame(verdict, identity)
    const otherMarks: DatabaseMark[] = []
    for (const driveId of drives) {
      const text = native.driveMark(driveId, this.#mark)
      if (text === markText(identity)) continue
      // Two servers may come to the same timeline. Only a stamp of this one lets the drive tell them apart.
      const isStamped = stamps === undefined || stamps.own.epochOn(driveId) === identity.timeline
      if (text !== null && !(isAccepted && isStamped && covers(verdict, parseMark(text)))) {
        otherMarks.push(parseMark(text))
        continue
      }
      if (text !== null && verdict.proof !== '') this.#noteProof(verdict)
      await native.setDriveMark(driveId, this.#mark, markText(identity))
    }
    return otherMarks
  }

  #notePause({ identity, verdict, otherMarks }: Standing): void {
    const { journal } = this.#options
    const name = this.#name
    const now = markText(identity)
    if (otherMarks[0] !== undefined && !isSame(verdict, identity)) {
      const before = markText(otherMarks[0])
      journal?.note({
        kind: 'database-changed',
        once: `database ${before} ${now}`,
        details: { before, now },
        text: `${name} was restored, or a standby was promoted: no unused data is removed until it is known to be whole`,
      })
    }
    if (verdict.doubt !== '') {
      journal?.note({
        kind: 'database-doubted',
        once: `doubted ${this.#mark} ${now}`,
        details: { now },
        text: `${name} may lack commits, because ${verdict.doubt}: no unused data is removed until an operator has checked it`,
      })
    }
  }

  #noteProof(verdict: Verdict): void {
    const now = markText(verdict)
    this.#options.journal?.note({
      kind: 'failover-lossless',
      once: `lossless ${this.#mark} ${now}`,
      details: { now },
      text: `${this.#name} is whole, and removal goes on. The failover has lost nothing: ${verdict.proof}`,
    })
  }

  #pause(reason: string): null {
    this.reason = reason
    return null
  }
}

function doubtOf({ identity, verdict, otherMarks }: Standing): string {
  if (verdict.doubt !== '') return `the database may lack commits, because ${verdict.doubt}: ${ADVICE}`
  const isCovered = isSame(verdict, identity) && otherMarks.every((mark) => covers(verdict, mark))
  if (otherMarks[0] === undefined || isCovered) return ''
  return `a drive knew database ${markText(otherMarks[0])}, this is ${markText(identity)}: ${ADVICE}`
}

/** Whether a drive that remembers `mark` may adopt the identity that the verdict accepts. No drive goes back in time. */
export const covers = (verdict: Verdict, mark: DatabaseMark): boolean =>
  mark.timeline <= verdict.timeline &&
  (verdict.coversFrom === 0 || (mark.systemId === verdict.systemId && mark.timeline >= verdict.coversFrom))

export const isSame = (one: DatabaseMark, other: DatabaseMark): boolean =>
  one.systemId === other.systemId && one.timeline === other.timeline

export const markText = ({ systemId, timeline }: DatabaseMark): string => `${systemId}/${timeline}`

function parseMark(text: string): DatabaseMark {
  const [systemId = '', timeline] = text.split('/')
  return { systemId, timeline: Number(timeline) }
}
