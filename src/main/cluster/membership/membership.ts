/**
 * Connects the gossip state machine (the "core", which implements SWIM) to real timers and the real network. The core
 * makes all decisions. This file passes messages and the time to the core, and performs the actions that it returns.
 */
import { EventEmitter } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { NodeId } from '../../../shared/ids.ts'
import type { Message, Output, SwimConfig, SwimCore } from '../gossip/contract.ts'
import { encodeMessage } from '../gossip/message-codec.ts'
import { Swim } from '../gossip/swim.ts'
import type { NodeRecord } from '../../metadata/contract.ts'
import type { Logger } from '../../../shared/logger.ts'
import { PeerRefusal, type Transport } from '../transport/contract.ts'
import { signedBy, type NodeIdentity } from '../transport/identity.ts'
import { Clocks } from './clocks.ts'
import type {
  ClusterEvent,
  Member,
  MemberDrive,
  MemberRecord,
  Membership,
  MembershipEvents,
  MemberState,
  PeerProblem,
} from './contract.ts'
import { Discoveries } from './discoveries.ts'
import { LargeMessages } from './large-messages.ts'
import { watchLoopLag } from './loop-lag.ts'
import { Problems } from './problems.ts'
import { Seeds } from './seeds.ts'

export interface MembershipOptions {
  identity: NodeIdentity
  /** The connections to other nodes. Membership does not close them: close the transport after `leave` has finished. */
  transport: Transport
  /** This node's description of itself. Membership adds the node id and the incarnation. */
  record: Omit<MemberRecord, 'nodeId' | 'incarnation'>
  /** The addresses at which to look for other nodes first (BOOTSTRAP_ADDRS). */
  bootstrapAddrs: readonly string[]
  /** Lists the nodes that are registered in the regional database. */
  knownNodes(): Promise<Pick<NodeRecord, 'nodeId' | 'addrs' | 'leaseUntilMs'>[]>
  logger: Logger
  /** Overrides the timeouts and counts of gossip, for tests. */
  swim?: Partial<SwimConfig>
  /** Wall clock. @default Date.now */
  wallMs?: () => number
}

/** The name of the request that carries gossip messages too large for a packet. */
const LARGE_PROTOCOL = 'gossip'
/** The name of the request that warns a node that a second process uses its node id. */
const DUPLICATE_PROTOCOL = 'double'
const LAG_EVERY_MS = 500
/** How long a node keeps gossiping after `leave`, so that the other nodes learn that it has left. */
const GOODBYE_MS = 1_000
/** The longest wait between two ticks of the gossip state machine, even if the state machine asks for a later tick. */
const MAX_WAIT_MS = 60_000
/**
 * In a cluster of up to this many members, each node connects to all others in advance. In a larger cluster, nodes
 * connect only when they have something to send.
 */
const MESH_MEMBERS = 128
const NOTHING = new Uint8Array()

/** Starts gossip and the search for other nodes. At first, this node is the only member. */
export async function createMembership(options: MembershipOptions): Promise<Membership> {
  const membership = new SwimMembership(options)
  await membership.start()
  return membership
}

class SwimMembership extends EventEmitter<MembershipEvents> implements Membership {
  readonly #options: MembershipOptions
  readonly #transport: Transport
  readonly #core: SwimCore
  readonly #problems: Problems
  readonly #clocks: Clocks
  readonly #seeds: Seeds
  readonly #discoveries = new Discoveries()
  readonly #large: LargeMessages
  #members: Member[] | null = null
  /** The other members, as of their last change. */
  readonly #known = new Map<NodeId, Member>()
  #timer: NodeJS.Timeout | null = null
  #stopLag: () => void = () => {}
  #acting = false
  #leaving: Promise<void> | null = null
  #ended = false

  constructor(options: MembershipOptions) {
    super()
    const { identity, transport, record, logger, swim, bootstrapAddrs, knownNodes } = options
    const wallMs = options.wallMs ?? Date.now
    this.#options = options
    this.#transport = transport
    this.#problems = new Problems(logger)
    this.#clocks = new Clocks(transport, this.#problems, wallMs)
    this.#core = new Swim({
      // The incarnation is the version of this node's record. After a restart, it must be higher than any that the
      // previous process used. The current time in milliseconds ensures that, because a running process raises its
      // incarnation far less often than once a millisecond.
      self: { ...record, nodeId: identity.nodeId, incarnation: wallMs() },
      config: swim,
      random: Math.random,
      nowMs: nowMs(),
      sign: identity.sign,
      verify: signedBy,
    })
    this.#large = new LargeMessages({
      request: (to, bytes) => transport.request(to, LARGE_PROTOCOL, bytes),
      // Logging is enough here. Gossip tolerates lost messages: it tries again later, or with another member.
      lost: (to, error) => logger.debug({ err: error, peer: to }, 'a table was not delivered'),
    })
    this.#seeds = new Seeds({
      nodeId: identity.nodeId,
      bootstrapAddrs,
      knownNodes,
      logger,
      resolved: (addr, failure) => {
        if (failure === null) this.#problems.clear(addr)
        else this.#problems.report(addr, 'unreachable', (failure as Error).message)
      },
      found: (addrs) => this.#drive(() => this.#core.join(addrs, nowMs())),
      others: () => this.members.filter(({ self, state }) => !self && isLive(state)).length,
    })
  }

  async start(): Promise<void> {
    const transport = this.#transport
    transport.on('packet', this.#onMessage)
    transport.on('connected', (peer) => {
      this.#problems.clear(
        peer.nodeId,
        'unreachable',
        'wrong-secret',
        'wrong-deployment',
        'wrong-region',
        'unregistered',
        'protocol',
      )
      this.#clocks.judge(peer)
    })
    transport.on('problem', (peer, refusal) => this.#onProblem(peer, refusal))
    transport.on('discovered', (addrs) => this.#onDiscovered(addrs))
    await transport.handle(LARGE_PROTOCOL, (from, bytes) => {
      this.#onMessage(from, bytes)
      return NOTHING
    })
    await transport.handle(DUPLICATE_PROTOCOL, (from) => {
      this.#problems.report(
        this.self.nodeId,
        'duplicate-node',
        `lives twice: ${from} was dialled by another live process with the id of this node. ` +
          'Was its ANVIL_STATE_DIR copied to another host?',
      )
      return NOTHING
    })
    await this.#clocks.start()
    this.#stopLag = watchLoopLag(LAG_EVERY_MS, (lagMs) => this.#drive(() => this.#core.reportLag(lagMs, nowMs())))
    this.#drive(() => this.#core.tick(nowMs()))
    this.#seeds.start()
  }

  get self(): Member {
    return this.#core.self
  }

  get members(): readonly Member[] {
    this.#members ??= [...this.#core.members()].toSorted((a, b) => (a.nodeId < b.nodeId ? -1 : 1))
    return this.#members
  }

  get problems(): readonly PeerProblem[] {
    return this.#problems.list
  }

  get health(): number {
    return this.#core.health
  }

  announceDrives(drives: MemberDrive[]): void {
    this.#drive(() => this.#core.updateSelf({ drives }, nowMs()))
  }

  announceAddresses(addrs: string[], grpcAddr: string): void {
    // Connections of a lost address would swallow packets until their idle timeout.
    if (hasLostAny(this.self.addrs, addrs)) for (const nodeId of this.#known.keys()) this.#transport.cut(nodeId)
    this.#drive(() => this.#core.updateSelf({ addrs, grpcAddr }, nowMs()))
  }

  broadcast(event: ClusterEvent): void {
    this.#drive(() => this.#core.broadcast(event, nowMs()))
  }

  leave(): Promise<void> {
    this.#leaving ??= this.#leave()
    return this.#leaving
  }

  async #leave(): Promise<void> {
    this.#seeds.stop()
    this.#clocks.stop()
    this.#stopLag()
    this.#drive(() => this.#core.leave(nowMs()))
    if (this.members.some(({ self, state }) => !self && isLive(state))) await sleep(GOODBYE_MS)
    this.#ended = true
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#transport.off('packet', this.#onMessage)
  }

  // ---- Running the gossip state machine

  /** Runs `step`, which calls the gossip state machine. Then performs all actions that the state machine has queued. */
  #drive(step: () => void): void {
    if (this.#ended) return
    step()
    // An event listener can call `#drive` again while the loop below is running. Return then: that loop also performs
    // the newly queued actions.
    if (this.#acting) return
    this.#acting = true
    let changed = false
    try {
      for (let outputs = this.#core.drain(); outputs.length > 0; outputs = this.#core.drain()) {
        for (const output of outputs) changed = this.#act(output) || changed
        if (changed) this.#members = null
      }
    } finally {
      this.#acting = false
    }
    this.#schedule()
    if (changed) this.emit('change')
  }

  #schedule(): void {
    if (this.#timer !== null) clearTimeout(this.#timer)
    const waitMs = Math.min(MAX_WAIT_MS, Math.max(0, this.#core.nextTickMs - nowMs()))
    this.#timer = setTimeout(() => this.#drive(() => this.#core.tick(nowMs())), waitMs)
  }

  /** Performs one action that the gossip state machine has asked for. Returns whether the list of members changed. */
  #act(output: Output): boolean {
    switch (output.kind) {
      case 'send':
        this.#transport.setAddrs(output.to, output.addrs)
        this.#send(output.to, output.message, output.large)
        return false
      case 'contact':
        void this.#contact(output.addr, output.message)
        return false
      case 'expect':
        this.#transport.setAddrs(output.to, output.addrs)
        this.#transport.open(output.to)
        return false
      case 'change':
        this.#changed(output.member, output.before)
        return true
      case 'forgotten':
        this.#known.delete(output.nodeId)
        this.#transport.setAddrs(output.nodeId, null)
        this.#problems.clear(output.nodeId)
        return true
      case 'event':
        this.emit('event', output.event)
        return false
      case 'problem':
        this.#problems.report(output.peer, output.problem, output.text)
        return false
    }
  }

  #send(to: NodeId, message: Message, large: boolean): void {
    const bytes = encodeMessage(message)
    if (large) this.#large.send(to, bytes)
    else this.#transport.send(to, bytes)
  }

  async #contact(addr: string, message: Message): Promise<void> {
    if (this.#isKnown(addr)) return
    try {
      const { nodeId } = await this.#transport.connect(addr)
      this.#problems.clear(addr)
      if (!this.#ended) this.#send(nodeId, message, true)
    } catch (error) {
      // A PeerRefusal needs no handling here: the transport has emitted it as a `problem` event, and gossip will retry.
      if (!(error instanceof PeerRefusal)) throw error
    }
  }

  /**
   * Whether `addr` ends in `/p2p/ID`, and gossip already knows member ID at this address. Such an address need not be
   * dialled as a seed, because gossip contacts known members by itself, even dead ones. If the member is unreachable, a
   * second dial would only report that twice.
   */
  #isKnown(addr: string): boolean {
    const [plain = '', nodeId] = addr.split('/p2p/')
    return nodeId !== undefined && this.#core.member(nodeId as NodeId)?.addrs.includes(plain) === true
  }

  #changed(member: Member, before: MemberState | null): void {
    if (member.self) return
    const { nodeId, state, addrs } = member
    const last = this.#known.get(nodeId)
    if (last?.processId === member.processId && hasLostAny(last.addrs, addrs)) this.#transport.cut(nodeId)
    this.#known.set(nodeId, member)
    this.#transport.setAddrs(nodeId, addrs)
    if (state === before) return
    if (state === 'alive') {
      this.#problems.clear(nodeId, 'unreachable')
      // Problems are stored by node id or by address. So also clear those under the member's addresses.
      for (const addr of addrs) for (const form of [addr, `${addr}/p2p/${nodeId}`]) this.#problems.clear(form)
      // Only the node with the smaller id dials. Otherwise the two nodes would get two connections.
      if (this.self.nodeId < nodeId && this.#known.size <= MESH_MEMBERS) this.#transport.open(nodeId)
    }
    const line = { node: nodeId, addrs, zone: member.zone, version: member.version }
    const { logger } = this.#options
    if (state === 'alive')
      logger.info(line, before === null ? `node ${nodeId} has joined` : `node ${nodeId} is back: it was ${before}`)
    else if (state === 'suspect') logger.info(line, `node ${nodeId} does not answer and is suspected`)
    else if (state === 'dead') logger.warn(line, `node ${nodeId} is dead: it did not answer anybody`)
    else logger.info(line, `node ${nodeId} has left`)
    this.emit('state', member, before)
  }

  // ---- Events of the transport

  readonly #onMessage = (from: NodeId, bytes: Uint8Array): void =>
    this.#drive(() => this.#core.receive(bytes, from, nowMs()))

  #onProblem(peer: string, refusal: PeerRefusal): void {
    if (refusal.kind === 'unreachable' && this.#mayBeUnreachable(peer)) return
    if (refusal.kind === 'duplicate-node' && !this.#problems.has(peer, refusal.kind))
      void this.#reportDuplicate(peer as NodeId)
    this.#problems.report(peer, refusal.kind, refusal.message)
    if (refusal.kind === 'own-address') this.#seeds.isOwn(peer)
    if (refusal.cause !== undefined)
      this.#options.logger.debug({ err: refusal, peer }, 'the cause of a problem with a peer')
  }

  /**
   * Whether a failure to reach `peer` can be ignored. That is so if the member has left the cluster. It is also so if
   * the member is alive and only one of its addresses fails, such as an IPv6 address when this host has no IPv6.
   */
  #mayBeUnreachable(peer: string): boolean {
    const [, nodeId] = peer.split('/p2p/')
    if (nodeId === undefined) return this.#core.member(peer as NodeId)?.state === 'left'
    return ['alive', 'left'].includes(this.#core.member(nodeId as NodeId)?.state ?? '') && this.#isKnown(peer)
  }

  /**
   * Two processes use the same node id. This warns the process that is connected to us. The other process needs no
   * warning, because its connection was just refused with that reason.
   */
  async #reportDuplicate(nodeId: NodeId): Promise<void> {
    if (!this.#transport.isConnected(nodeId)) return
    try {
      await this.#transport.request(nodeId, DUPLICATE_PROTOCOL, NOTHING)
    } catch (error) {
      this.#options.logger.debug({ err: error, peer: nodeId }, 'a node could not be told of its double')
    }
  }

  #onDiscovered(addrs: string[]): void {
    this.#drive(() => {
      for (const addr of addrs) {
        if (!this.#isKnown(addr) && this.#discoveries.admits(addr, nowMs())) this.#core.contact(addr, nowMs())
      }
    })
  }
}

const hasLostAny = (before: readonly string[], now: readonly string[]): boolean =>
  before.some((addr) => !now.includes(addr))

const isLive = (state: MemberState): boolean => state === 'alive' || state === 'suspect'

/**
 * Returns milliseconds since 1970 from a monotonic clock. With the wall clock, a jump in time could make a member look
 * dead.
 */
const nowMs = (): number => performance.timeOrigin + performance.now()
