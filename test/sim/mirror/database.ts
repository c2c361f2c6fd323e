/** As much of a Postgres server as the mirror uses: a log, quorum commit, slots and an advisory lock. */
import type { Place } from '../../../src/main/config/metadata-place.ts'
import { parseSetting, type StandbySetting } from '../../../src/main/mirror/log/quorum.ts'
import type { Report, Roster, ServerState } from '../../../src/main/mirror/log/roster.ts'
import { STANDBY } from '../../../src/main/postgres/embedded/settings.ts'
import type { NodeId } from '../../../src/shared/ids.ts'
import type { Host } from './host.ts'
import type { Work, World } from './world.ts'

/** One commit. An empty one stands for a client's write or the renewal of a lease. */
export interface Commit {
  roster?: Roster
  report?: [NodeId, Report]
}

const COMMIT_TIMEOUT_MS = 8000
/** An operator's server ends the idle connection of a keeper. */
const KEEPER_TIMEOUT_MS = 2000

export class Database {
  readonly log: Commit[]
  /** The length of the log when this database was made. Its backup has that much. */
  readonly base: number
  readonly timeline: number
  readonly slots = new Set<string>()
  /** The receivers that are connected, by their names. */
  readonly streams = new Map<string, { host: Host; confirmed: number; isCatchingUp: boolean }>()
  place: Place
  /** Where the server and its disk are. */
  machine: Host
  isUp = false
  isDestroyed = false
  hasBackup = false
  /** The server does not start before this time. */
  downUntilMs = 0
  starts = 0
  /** The setting of the keeper. It overrides that of a host that is alone. */
  setting = ''
  waitsForOwnDrives = false
  lock: { host: Host; usedMs: number } | null = null
  readonly #world: World
  /** So many commits have ended. Others cannot be read yet. */
  #ended = 0
  #roster!: Roster
  #reports: Record<NodeId, Report> = {}
  #parsed: { text: string; setting: StandbySetting } = { text: '', setting: { quorum: 0, names: [] } }

  constructor(world: World, place: Place, machine: Host, log: Commit[], timeline: number) {
    this.timeline = timeline
    this.#world = world
    this.place = place
    this.machine = machine
    this.log = log
    this.base = log.length
    world.databases.push(this)
  }

  /** The database that a restore has opened in place of this one. */
  get successor(): Database | null {
    return this.#world.successors.get(this.place.epoch) ?? null
  }

  /** Whether a failover has made it. */
  get isPromoted(): boolean {
    return this.place.forks?.at(-1)?.timeline === this.timeline
  }

  /** Whether the log up to `end` has every write that a client was told of in this epoch. */
  hasAcknowledged(end = this.log.length): boolean {
    const last = this.#world.acknowledged.get(this.place.epoch)
    return last === undefined || (last.position <= end && this.log[last.position - 1] === last.commit)
  }

  /** If the host of the successor is gone before anybody hears of it, an operator may let this database go on. */
  get isReplaced(): boolean {
    return this.successor !== null && !this.successor.machine.isDestroyed
  }

  rosterAt(end: number): Roster {
    return this.log.slice(0, end).findLast(({ roster }) => roster !== undefined)!.roster!
  }

  /** Stops the server, which ends all connections. */
  stop(forMs: number): void {
    this.isUp = false
    this.downUntilMs = this.#world.nowMs + forMs
    this.streams.clear()
    this.lock = null
  }

  tick(): void {
    const { machine, place } = this
    const { nowMs } = this.#world
    const isHost = machine.place.host === machine.id && machine.database === this
    const isHeld = machine.lockedBy !== null && machine.lockedBy !== machine.id
    const mayRun = machine.isOn && !this.isDestroyed && (place.host === null || (isHost && !isHeld))
    if (this.isUp && !mayRun) this.stop(0)
    if (!this.isUp && mayRun && nowMs >= this.downUntilMs) {
      this.isUp = true
      this.starts++
      // After a start, Postgres shows all commits in its log, also those that nobody has confirmed.
      this.#endUpTo(this.log.length)
    }
    if (!this.isUp || !machine.isAwake) return
    if (place.host === null && nowMs - (this.lock?.usedMs ?? nowMs) > KEEPER_TIMEOUT_MS) this.lock = null
    if (this.#ended === this.log.length) return
    const { quorum, names } = this.#awaited()
    const confirmed = names
      .map((name) => this.streams.get(name))
      .map((one) => (one?.isCatchingUp === false ? one.confirmed : 0))
    this.#endUpTo(quorum === 0 ? this.log.length : (confirmed.toSorted((a, b) => b - a)[quorum - 1] ?? 0))
  }

  answers(host: Host): boolean {
    // A tunnel leads to the host that the node knows.
    const isReached = host.place.host === this.place.host && (!this.place.isLeased || host.database === this)
    return this.isUp && isReached && this.#world.reaches(host, this.machine)
  }

  read(): ServerState {
    const positions = (isCatchingUp: boolean): Record<string, number> => {
      const found: Record<string, number> = {}
      for (const [name, one] of this.streams) if (one.isCatchingUp === isCatchingUp) found[name] = one.confirmed
      return found
    }
    return {
      roster: this.#roster,
      reports: this.#reports,
      setting: this.setting || (this.waitsForOwnDrives ? STANDBY : ''),
      serverStart: `${this.timeline} ${this.starts}`,
      timeline: this.timeline,
      flushed: this.log.length,
      streaming: positions(false),
      catchingUp: positions(true),
      replayed: {},
      slots: [...this.slots],
      backupsDigest: '',
      backups: null,
      isReadOnly: false,
      settingsLoaded: '',
    }
  }

  /** Returns the position of the commit, or null unless the host learns that it has ended. It may end all the same. */
  *commit(host: Host, commit: Commit): Work<number | null> {
    if (!this.answers(host)) return null
    const position = this.log.push(commit)
    return (yield* this.#until(host, () => this.#ended >= position)) ? position : null
  }

  /** @param version null for any */
  *changeRoster(host: Host, version: number | null, change: Partial<Roster>): Work<boolean> {
    const isRowFree = (): boolean => this.log.slice(this.#ended).every(({ roster }) => roster === undefined)
    if (!(yield* this.#until(host, isRowFree))) return false
    const now = this.#roster
    if (now.version !== (version ?? now.version)) return false
    return (yield* this.commit(host, { roster: { ...now, ...change, version: now.version + 1 } })) !== null
  }

  *#until(host: Host, isDone: () => boolean): Work<boolean> {
    const [starts, deadlineMs] = [this.starts, this.#world.nowMs + COMMIT_TIMEOUT_MS]
    while (this.isUp && this.starts === starts && this.#world.nowMs < deadlineMs) {
      if (isDone() && this.answers(host)) return true
      yield 0
    }
    return false
  }

  #awaited(): StandbySetting {
    if (this.setting === '') return { quorum: Number(this.waitsForOwnDrives), names: [STANDBY] }
    if (this.#parsed.text !== this.setting) this.#parsed = { text: this.setting, setting: parseSetting(this.setting)! }
    return this.#parsed.setting
  }

  #endUpTo(position: number): void {
    for (; this.#ended < position; this.#ended++) {
      const { roster, report } = this.log[this.#ended]!
      if (report !== undefined) this.#reports = { ...this.#reports, [report[0]]: report[1] }
      if (roster === undefined) continue
      this.#roster = roster
      const kept = Object.entries(this.#reports).filter(([id]) =>
        [...roster.members, ...roster.invited].includes(id as NodeId),
      )
      this.#reports = Object.fromEntries(kept)
    }
  }
}
