/**
 * One node's decisions about the mirror of one server, as a state machine without I/O. It gets looks at the server and
 * the time, and returns actions. server-watch.ts and lone-log.ts drive it in a node, and test/sim/mirror in a simulator.
 */
import type { NodeId } from '../../../shared/ids.ts'
import { termOf, type Place } from '../../config/metadata-place.ts'
import type { Action } from './actions.ts'
import { Keeper, type KeeperLook } from './keeper.ts'
import { Liveness } from './liveness.ts'
import { LoneCommits } from './lone-commits.ts'
import { PrimaryLease } from './primary-lease.ts'
import { parseSetting, receiverName } from './quorum.ts'
import { setsOf, type Report, type Roster, type ServerState } from './roster.ts'

export interface MachineOptions {
  self: NodeId
  /** The node that runs the server, if it is the embedded Postgres. */
  host(): NodeId | null
}

export interface Look extends KeeperLook {
  place: Place
  /** Whether a restore or a failover has stopped this node, or has replaced the server (rules `one-database` and `one-term`). */
  isFenced: boolean
  /** Whether the connection of this look holds the keeper's lock. */
  isKeeper: boolean
  /** Whether somebody else manages the operator's server. */
  isManaged: boolean
  /** Whether Anvil's role may change the setting. */
  mayAlter: boolean
  /** False with ANVIL_METADATA_COPIES=0. */
  keepsLog: boolean
}

/** A look that is older than this says nothing about the receivers. */
const LOOK_GAP_MS = 3000

export class MirrorMachine {
  readonly liveness = new Liveness()
  readonly lone = new LoneCommits()
  readonly keeper: Keeper
  /** The last look at the server, or null if this region does not mirror it. */
  state: ServerState | null = null
  /** Whether the keeper has more steps to take. */
  isBusy = false
  readonly #options: MachineOptions
  #lease: { place: Place; lease: PrimaryLease } | null = null
  #isLeaving = false
  #isReporting = false

  constructor(options: MachineOptions) {
    this.#options = options
    this.keeper = new Keeper({
      liveness: this.liveness,
      host: options.host,
      coversLease: (members) => this.#lease?.lease.isCoveredBy(members) ?? true,
    })
  }

  /** The lease of this node as the host of the database. Each place begins without grants. */
  leaseIn(place: Place, nowMs: number): PrimaryLease {
    const known = this.#lease
    if (known?.place.turn === place.turn && termOf(known.place) === termOf(place)) return known.lease
    return (this.#lease = { place, lease: new PrimaryLease(nowMs) }).lease
  }

  see(look: Look): Action[] {
    const { state, nowMs } = look
    this.state = state
    this.isBusy = false
    this.liveness.see(state, nowMs, LOOK_GAP_MS)
    if (look.isKeeper && this.#isHost && look.place.isLeased === true) this.leaseIn(look.place, nowMs).see(state)
    if (look.isFenced) return [{ kind: 'stop-receiving' }]
    // The keeper comes first. After a restart of the server, it may have to raise the quorum before this node confirms.
    return [...this.#keep(look), this.#receive(look)]
  }

  /** This region does not mirror the server. */
  forget(): void {
    this.state = null
    this.isBusy = false
  }

  /** Returns the report that this node must commit, or null. Call `reported` after each attempt. */
  report(own: Pick<Report, 'since' | 'backups'>): Report | null {
    const { self } = this.#options
    const { reports, timeline, roster } = this.state!
    if (this.#isReporting || this.awaited.length > 0) return null
    if (![...roster.members, ...roster.invited].includes(self)) return null
    const report: Report = { timeline, ...own, is_leaving: this.#isLeaving && !this.#isHost }
    if (Object.entries(report).every(([name, value]) => reports[self]?.[name as keyof Report] === value)) return null
    this.#isReporting = true
    return report
  }

  reported(): void {
    this.#isReporting = false
  }

  /** The node stops. From now on, the machine works towards commits that do not wait for it. */
  leave(): void {
    this.#isLeaving = true
    if (this.#isHost) this.keeper.stopping = this.#options.self
  }

  /** Whether a node that leaves should stay a little longer, because commits will soon stop waiting for it. */
  get shouldStay(): boolean {
    return this.awaited.length === 0 && (this.#isHost ? this.isBusy : this.isNamed)
  }

  isLive(nodeId: NodeId): boolean {
    return this.liveness.isLive(receiverName(nodeId, this.#options.host()))
  }

  /** The members that commits are waiting for. Empty if enough receivers confirm them. */
  get awaited(): NodeId[] {
    const { quorum, names } = parseSetting(this.state?.setting ?? '') ?? { quorum: 0, names: [] }
    if (names.filter((name) => this.liveness.isLive(name)).length >= quorum) return []
    return [...new Set(setsOf(this.state!.roster).flat())].filter((nodeId) => !this.isLive(nodeId))
  }

  /** The setting may name other nodes than the roster, after the tables were loaded from an export or a dump. */
  get isNamed(): boolean {
    const { self, host } = this.#options
    if (this.state === null) return false
    const { roster, setting } = this.state
    const isWaitedFor = parseSetting(setting)?.names.includes(receiverName(self, host())) === true
    return isWaitedFor || namedBy(roster).includes(self)
  }

  get #isHost(): boolean {
    return this.#options.host() === this.#options.self
  }

  /** One node is the keeper at a time: the one whose connection holds a lock in the server. */
  #keep(look: Look): Action[] {
    if (!look.isKeeper)
      return (this.#options.host() === null ? !look.isManaged : this.#isHost) ? [{ kind: 'lock' }] : []
    if (!look.mayAlter) return []
    const { actions, isBusy } = this.keeper.step(look)
    this.isBusy = isBusy
    return actions
  }

  #receive({ state, keepsLog }: Look): Action {
    if (!keepsLog || !(this.#isHost || this.isNamed)) return { kind: 'stop-receiving' }
    return {
      kind: 'receive',
      isAlone: this.#isHost && namedBy(state.roster).every((one) => one === this.#options.self),
    }
  }
}

const namedBy = (roster: Roster): NodeId[] => [...setsOf(roster), roster.invited].flat()
