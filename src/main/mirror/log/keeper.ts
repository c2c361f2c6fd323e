/**
 * The keeper's part of the state machine (machine.ts). It decides the roster of one server, and the setting by which
 * commits wait for receivers (rule `mirror-quorum`). Pure.
 *
 * The members change in three steps. The new roster is committed, so the old members confirm it. Then the setting names
 * the new members. Then the previous members are taken out of the roster.
 */
import type { NodeId } from '../../../shared/ids.ts'
import type { Action } from './actions.ts'
import type { Liveness } from './liveness.ts'
import {
  chooseMembers,
  isReceiverName,
  leastQuorum,
  parseSetting,
  quorumAcrossZones,
  receiverName,
  settingText,
  type Candidate,
  type MirrorSize,
  type StandbySetting,
} from './quorum.ts'
import { setsOf, type Roster, type ServerState } from './roster.ts'

/** The slot of a standby that a handover builds on a node of an earlier version. */
export const HANDOVER_SLOT = 'anvil_handover'

/** What the keeper's node knows of the cluster. */
export interface ClusterPlan {
  size: MirrorSize
  /** The running nodes with a drive that is not drained. */
  candidates: (Candidate & { processId: string })[]
  /** Running nodes whose drives are all drained or away. */
  unfit: ReadonlySet<NodeId>
  /** Hosts that give way to those with SSDs. */
  slow: ReadonlySet<string>
}

export interface KeeperLook {
  state: ServerState
  nowMs: number
  /** null until the node has found its peers. */
  plan: ClusterPlan | null
  /** The fields of the roster that the keeper's node decides. */
  own: Pick<Roster, 'epoch' | 'log_id' | 'region' | 'host' | 'is_short_of_room'>
  isHandingOver: boolean
}

export interface KeeperOptions {
  liveness: Liveness
  /** The node that runs the server, if it is the embedded Postgres. */
  host(): NodeId | null
  /** Whether a failover with only these members would wait for all leases that the host has issued. */
  coversLease(members: readonly NodeId[]): boolean
}

/** A roster with only the live receivers, and the setting for it. */
export interface Resumption {
  setting: StandbySetting
  change: Partial<Roster>
  dropped: NodeId[]
}

/** A receiver that is away for this long is not waited for, and another node is invited. */
const AWAY_MS = 1000
/** After this time, it leaves the roster and loses its slot. */
const GONE_MS = 5000
/** An invited node that does not get further for this long is passed over. */
const INVITED_MS = 10_000
/** For how long. The time doubles with each failure, because a node that has just joined is soon ready. */
const PASSED_OVER_MS = { first: 1000, most: 30_000 }
/** The mirror shrinks only after the cluster has been smaller for this long. */
const SHRINK_MS = 10_000

export class Keeper {
  readonly #options: KeeperOptions
  /** The version of the roster that this keeper has committed last. The receivers have confirmed it. */
  #confirmed = -1
  /** The roster whose commit is under way. */
  #committing: Roster | null = null
  readonly #invitedMs = new Map<NodeId, number>()
  /** Until when the process of a node is not invited again. */
  readonly #passedOver = new Map<NodeId, { processId: string; untilMs: number; pauseMs: number }>()
  #size: { size: MirrorSize; seenMs: number } | null = null
  /** A node that no commit should wait for any more: the host of the embedded Postgres, while it stops. */
  stopping: NodeId | null = null

  constructor(options: KeeperOptions) {
    this.#options = options
  }

  /** Decides the next step. `isBusy` says whether more steps are to come. */
  step(look: KeeperLook): { actions: Action[]; isBusy: boolean } {
    const { state } = look
    const { roster } = state
    const current = parseSetting(state.setting)
    if (current === null) return { actions: [], isBusy: false }
    const named = this.#names(roster.members)
    const isApplied = named.length > 1 ? isSame(named, current.names) : current.names.length <= 1
    const setting = this.#setting(state, isApplied || this.#confirmed === roster.version ? named : current.names)
    if (settingText(setting) !== settingText(current))
      return { actions: [{ kind: 'set-standbys', setting }], isBusy: true }
    const actions = this.#dropSlots(look, current)
    if (this.#committing !== null) return { actions, isBusy: true }
    // Such a commit would wait until a receiver is back.
    if (this.#live(current.names) < current.quorum) return { actions, isBusy: false }
    if (isApplied && roster.previous !== null && !this.#options.coversLease(roster.members))
      return { actions, isBusy: true }
    // A roster that can be read may still be unconfirmed, as after a crash. Another commit makes sure.
    const change = !isApplied ? {} : roster.previous === null ? this.#nextChange(look) : { previous: null }
    if (change === null) return { actions, isBusy: roster.invited.length > 0 }
    this.#committing = { ...roster, ...change, version: roster.version + 1 }
    return { actions: [{ kind: 'change-roster', version: roster.version, change }, ...actions], isBusy: true }
  }

  /** The result of `change-roster`. Returns the invited nodes that must be told. */
  rosterChanged(isConfirmed: boolean, nowMs: number): NodeId[] {
    const { version, invited } = this.#committing!
    this.#committing = null
    if (!isConfirmed) return []
    this.#confirmed = version
    const untold = invited.filter((nodeId) => !this.#invitedMs.has(nodeId))
    for (const nodeId of untold) this.#invitedMs.set(nodeId, nowMs)
    return untold
  }

  /** An invited node has said that it cannot receive the log, or has not answered. */
  declined(nodeId: NodeId): void {
    if (this.#invitedMs.has(nodeId)) this.#invitedMs.set(nodeId, -Infinity)
  }

  /** Takes the receivers that are away out of the roster, without their consent. Only an operator may ask for that. */
  resumption(state: ServerState): Resumption {
    const members = state.roster.members.filter((nodeId) => this.#options.liveness.isLive(this.#name(nodeId)))
    return {
      setting: this.#setting(state, this.#names(members)),
      change: { members, previous: null, invited: [] },
      dropped: [...new Set(setsOf(state.roster).flat())].filter((nodeId) => !members.includes(nodeId)),
    }
  }

  #name(nodeId: NodeId): string {
    return receiverName(nodeId, this.#options.host())
  }

  #names(nodes: readonly NodeId[]): string[] {
    return nodes.map((nodeId) => this.#name(nodeId))
  }

  #live(names: readonly string[]): number {
    return names.filter((name) => this.#options.liveness.isLive(name)).length
  }

  #setting({ roster, serverStart, setting }: ServerState, names: string[]): StandbySetting {
    const { liveness, host } = this.#options
    if (names.length <= 1) return { quorum: host() === null ? this.#live(names) : 0, names }
    const leaving = this.stopping === null ? null : this.#name(this.stopping)
    const there = names.filter((name) => name !== leaving && liveness.awayMs(name) < AWAY_MS).length
    const least = leastQuorum(names.length, roster.server_start !== serverStart)
    // A new keeper has seen nobody away yet. It must not raise the quorum for the host that a failover has replaced.
    const most = Math.max(parseSetting(setting)?.quorum ?? 0, this.#live(names))
    return { quorum: Math.max(least, Math.min(roster.wanted_quorum, there, most)), names }
  }

  #nextChange(look: KeeperLook): Partial<Roster> | null {
    const { state, plan, own } = look
    const { roster, serverStart } = state
    const wanted = { ...own, server_start: serverStart, ...(plan && this.#members(look, plan)) }
    const change: Partial<Roster> = Object.fromEntries(
      Object.entries(wanted).filter(([name, value]) => String(value) !== String(roster[name as keyof Roster])),
    )
    if (Object.keys(change).length === 0) return null
    return change.members === undefined ? change : { ...change, previous: roster.members }
  }

  #members({ state: { roster, reports }, nowMs }: KeeperLook, plan: ClusterPlan): Partial<Roster> {
    const { liveness, host } = this.#options
    const size = this.#steadySize(plan.size, nowMs)
    // A node's last report may have been committed after the node had left the roster.
    const isLeaving = (nodeId: NodeId): boolean =>
      reports[nodeId]?.is_leaving === true && [...roster.members, ...roster.invited].includes(nodeId)
    const awayMs = (nodeId: NodeId): number => liveness.awayMs(this.#name(nodeId))
    const isLive = (nodeId: NodeId): boolean => liveness.isLive(this.#name(nodeId))
    const known = new Map(plan.candidates.map((one) => [one.nodeId, one]))
    const order = [
      ...roster.members.filter((nodeId) => awayMs(nodeId) < AWAY_MS && !plan.unfit.has(nodeId)),
      ...[...roster.invited, ...known.keys()].filter(
        (nodeId) => !roster.members.includes(nodeId) && this.#mayInvite(known.get(nodeId), nowMs),
      ),
    ].toSorted(
      (a, b) => Number(b === host()) - Number(a === host()) || Number(plan.slow.has(a)) - Number(plan.slow.has(b)),
    )
    const chosen = chooseMembers(
      [...new Set(order)].filter((one) => !isLeaving(one)).map((nodeId) => known.get(nodeId) ?? { nodeId, zone: '' }),
      size.members,
    )
    const desired = chosen.map(({ nodeId }) => nodeId)
    // A member that is not chosen any more stays until the chosen ones all receive the log.
    const isComplete = desired.length >= size.members && desired.every(isLive)
    const stays = (nodeId: NodeId): boolean =>
      desired.includes(nodeId) ||
      (!isComplete &&
        !isLeaving(nodeId) &&
        awayMs(nodeId) < GONE_MS &&
        !(plan.unfit.has(nodeId) && desired.every(isLive)))
    const members = new Set([...roster.members.filter(stays), ...desired.filter(isLive)])
    const invited = desired.filter((nodeId) => !members.has(nodeId))
    for (const nodeId of this.#invitedMs.keys()) if (!invited.includes(nodeId)) this.#invitedMs.delete(nodeId)
    return {
      members: [...members].toSorted(),
      invited: invited.toSorted(),
      wanted_quorum: size.quorum === 0 ? 0 : Math.max(size.quorum, quorumAcrossZones(chosen)),
      drives_per_host: size.drivesPerHost,
    }
  }

  #mayInvite(candidate: ClusterPlan['candidates'][number] | undefined, nowMs: number): boolean {
    if (candidate === undefined) return false
    const { nodeId, processId } = candidate
    if (this.#options.liveness.advances(this.#name(nodeId)) && this.#invitedMs.has(nodeId))
      this.#invitedMs.set(nodeId, nowMs)
    if (this.#passedOver.get(nodeId)?.processId !== processId) this.#passedOver.delete(nodeId)
    const before = this.#passedOver.get(nodeId)
    if (nowMs < (before?.untilMs ?? 0)) return false
    if (nowMs - (this.#invitedMs.get(nodeId) ?? nowMs) <= INVITED_MS) return true
    const pauseMs = before === undefined ? PASSED_OVER_MS.first : Math.min(2 * before.pauseMs, PASSED_OVER_MS.most)
    this.#passedOver.set(nodeId, { processId, untilMs: nowMs + pauseMs, pauseMs })
    return false
  }

  #steadySize(size: MirrorSize, nowMs: number): MirrorSize {
    if (this.#size === null || size.quorum >= this.#size.size.quorum || nowMs - this.#size.seenMs > SHRINK_MS)
      this.#size = { size, seenMs: nowMs }
    return this.#size.size
  }

  /** Drops the slots of former receivers, which would keep the server from removing its log. */
  #dropSlots({ state: { roster, slots }, isHandingOver }: KeeperLook, { names }: StandbySetting): Action[] {
    const { host } = this.#options
    const nodes = [
      ...roster.members,
      ...(roster.previous ?? []),
      ...roster.invited,
      ...[host()].filter((one) => one !== null),
    ]
    const used = new Set([...names, ...this.#names(nodes)])
    const unused = slots.filter((slot) =>
      slot === HANDOVER_SLOT ? !isHandingOver : isReceiverName(slot) && !used.has(slot),
    )
    return unused.length > 0 ? [{ kind: 'drop-slots', slots: unused }] : []
  }
}

const isSame = (one: readonly string[], other: readonly string[]): boolean =>
  one.toSorted().join() === other.toSorted().join()
