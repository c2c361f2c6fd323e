/** This node's voter in the Raft group of the place. The addon runs openraft, and this file carries its messages. */
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import pLimit from 'p-limit'
import { AdminError } from '../../../shared/admin-error.ts'
import type { NodeId } from '../../../shared/ids.ts'
import type { VoterMessage, VoterStatus } from '../../../shared/native/consensus.ts'
import { callKind } from '../../cluster/calls.ts'
import type { MirrorParts } from '../host.ts'
import { nodeOfVoter, type VoterId } from './voters.ts'

export type VoterState = VoterStatus & { id: VoterId; group: string }

const MESSAGE = callKind<string, string>('failover/raft', 2000)
const SWAP = callKind<{ group: string; expected: string; next: string }, string>('failover/swap')
const SET_VOTERS = callKind<{ group: string; voters: VoterId[] }, void>('failover/set-voters')

/** A voter whose disk fails is started again after this time. */
const RETRY_MS = 5000

export class OwnVoter {
  readonly #parts: MirrorParts
  #open: { id: VoterId; group: string } | null = null
  readonly #inTurn = pLimit(1)
  #retryMs = 0

  /** @param isUnreachable whether a node is known not to answer this one */
  constructor(parts: MirrorParts, isUnreachable: (nodeId: NodeId) => boolean) {
    this.#parts = parts
    const { calls, native } = parts.node
    // Only the leader can do these, so a failure is no reason for a warning.
    const asRefusal = (error: Error): never => {
      throw new AdminError(error.message)
    }
    const inGroup = <T>(group: string, work: () => Promise<T>): Promise<T> =>
      this.#open?.group === group ? work().catch(asRefusal) : asRefusal(new Error('it has no voter of this group'))
    // A leader that can send but not receive would put off the next election with each message.
    calls.handle(MESSAGE, (text, from) =>
      isUnreachable(from)
        ? asRefusal(new Error('the sender does not answer'))
        : native.tellVoter(text).catch(asRefusal),
    )
    calls.handle(SWAP, ({ group, expected, next }) => inGroup(group, () => native.swapGroupValue(expected, next)))
    calls.handle(SET_VOTERS, ({ group, voters }) => inGroup(group, () => native.setVoters(voters)))
  }

  /** The name of the place's group, or null if it has none. A restore leaves the group without voters. */
  get group(): string | null {
    const { epoch, group, host } = this.#parts.place.current
    return group === undefined || host === null ? null : `${epoch}/${group}`
  }

  /** null while this node has no voter. */
  state(): VoterState | null {
    const { native, logger } = this.#parts.node
    try {
      return this.#open && { ...this.#open, ...native.voterStatus() }
    } catch (error) {
      logger.warn({ err: error }, "this node's voter for failovers has ended")
      this.#open = null
      this.#retryMs = performance.now() + RETRY_MS
      return null
    }
  }

  /** Starts the voter of the place's group, unless it runs. @throws Error if its file cannot be written */
  follow(): Promise<void> {
    return this.#inTurn(async () => {
      const { group } = this
      if (group === null || group === this.#open?.group || performance.now() < this.#retryMs) return
      this.#retryMs = performance.now() + RETRY_MS
      await this.#start(group)
      this.#retryMs = 0
    })
  }

  /** Founds a group with this voter alone. `publish` must store its id in the place, or do nothing. */
  found(publish: (id: string) => void): Promise<void> {
    return this.#inTurn(async () => {
      const { node, place } = this.#parts
      const id = randomBytes(8).toString('hex')
      await this.#start(`${place.current.epoch}/${id}`)
      await node.native.foundVoterGroup()
      publish(id)
    })
  }

  /**
   * Sets the group's value to `next` if it is `expected`. Resolves with the value afterwards.
   * @param nodes those that answer. A call to a dead one would delay the failure until its timeout
   * @throws AggregateError if none of them leads the group
   */
  swap(nodes: readonly NodeId[], expected: string, next: string): Promise<string> {
    const { calls } = this.#parts.node
    const input = { group: this.group ?? '', expected, next }
    return Promise.any(nodes.map((one) => calls.call(one, SWAP, input)))
  }

  setVoters(leader: NodeId, voters: VoterId[]): Promise<void> {
    return this.#parts.node.calls.call(leader, SET_VOTERS, { group: this.group ?? '', voters })
  }

  stop(): Promise<void> {
    return this.#inTurn(() => {
      this.#retryMs = Number.POSITIVE_INFINITY
      return this.#close()
    })
  }

  async #start(group: string): Promise<void> {
    const { native, config, nodeId } = this.#parts.node
    await this.#close()
    const newId = `${nodeId}/${randomBytes(8).toString('hex')}`
    const id = await native.openVoter(join(config.stateDir, 'voter.json'), group, newId, (one) => this.#send(one))
    this.#open = { id, group }
  }

  #close(): Promise<void> {
    this.#open = null
    return this.#parts.node.native.closeVoter()
  }

  #send({ id, to, text }: VoterMessage): void {
    const { calls, native } = this.#parts.node
    calls.call(nodeOfVoter(to), MESSAGE, text).then(
      (answer) => native.voterAnswered(id, answer),
      () => native.voterAnswered(id, null),
    )
  }
}
