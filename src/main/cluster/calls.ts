/**
 * Calls between nodes that work without gossip and without a database. They go over the shard plane, to the addresses
 * in known-cluster.ts. The metadata mirror uses them, and so do the figures of slowness and space.
 */
import { AdminError } from '../../shared/admin-error.ts'
import type { NodeId } from '../../shared/ids.ts'
import type { Logger } from '../../shared/logger.ts'
import type { NativePlane, NodeCall, PlanePeer } from '../../shared/native/plane.ts'
import type { KnownCluster } from './known-cluster.ts'
import { parseAddress } from './transport/addresses.ts'

/** One kind of call. Its input and output are JSON, or the output is a Buffer. */
export interface CallKind<Input, Output> {
  name: string
  timeoutMs: number
  /** Only for the type checker. */
  signature?: (input: Input) => Output
}

export const callKind = <Input, Output>(name: string, timeoutMs = 3000): CallKind<Input, Output> => ({
  name,
  timeoutMs,
})

type Handler<Input, Output> = (input: Input, from: NodeId) => Output | Promise<Output>

/** The first byte of an answer. */
const JSON_ANSWER = 0
const BYTES_ANSWER = 1
const FAILURE = 2

export interface NodeCallsOptions {
  self: NodeId
  cluster: KnownCluster
  plane: Pick<NativePlane, 'callNode' | 'setCallListener' | 'answerCall'>
  logger: Logger
}

export class NodeCalls {
  readonly #options: NodeCallsOptions
  readonly #handlers = new Map<string, Handler<never, unknown>>()

  constructor(options: NodeCallsOptions) {
    this.#options = options
  }

  /** Call this when the shard plane runs. */
  listen(): void {
    const { plane } = this.#options
    plane.setCallListener((call) => void this.#answer(call).then((answer) => plane.answerCall(call.id, answer)))
  }

  handle<Input, Output>({ name }: CallKind<Input, Output>, handler: Handler<Input, Output>): void {
    this.#handlers.set(name, handler)
  }

  /**
   * Calls a known node, or this one.
   * @throws AdminError if the node does not answer, or with the message of its handler's error
   */
  async call<Input, Output>(to: NodeId, kind: CallKind<Input, Output>, input: Input): Promise<Output> {
    const { self, plane } = this.#options
    if (to === self) return (await this.#run(kind.name, input, self)) as Output
    const message = Buffer.from(JSON.stringify({ name: kind.name, input }))
    const answer = await plane.callNode(this.peer(to), message, kind.timeoutMs).catch((cause: Error) => {
      const why = cause.message.replace(/^\[\w+\]\s*/, '')
      throw new AdminError(`${this.nameOf(to)} cannot be reached: ${why}`, 'Refused', { cause })
    })
    const body = answer.subarray(1)
    if (answer[0] === FAILURE) throw new AdminError(body.toString())
    return (answer[0] === BYTES_ANSWER ? body : JSON.parse(body.toString())) as Output
  }

  /** Calls all these nodes at once. Nodes that fail are missing from the result. */
  async callEach<Input, Output>(
    nodes: readonly NodeId[],
    kind: CallKind<Input, Output>,
    input: Input,
  ): Promise<Map<NodeId, Output>> {
    const answers = new Map<NodeId, Output>()
    const ask = async (nodeId: NodeId): Promise<void> => {
      try {
        answers.set(nodeId, await this.call(nodeId, kind, input))
      } catch (error) {
        this.#options.logger.debug({ err: error, node: nodeId, call: kind.name }, 'a node did not answer a call')
      }
    }
    await Promise.all(nodes.map(ask))
    return answers
  }

  /** How the addon reaches a known node. */
  peer(nodeId: NodeId): PlanePeer {
    const addrs = this.#options.cluster.addrsOf(nodeId).flatMap((addr) => parseAddress(addr) ?? [])
    return { nodeId, processId: '', addrs: addrs.map(({ host, port }) => ({ host, port })) }
  }

  /** A node's id and address, for messages. */
  nameOf(nodeId: NodeId): string {
    const [first] = this.peer(nodeId).addrs
    return first === undefined ? `node ${nodeId}` : `node ${nodeId} (${first.host})`
  }

  async #run(name: string, input: unknown, from: NodeId): Promise<unknown> {
    const handler = this.#handlers.get(name)
    if (handler === undefined) throw new AdminError(`node ${this.#options.self} is not ready for ${name}`)
    return handler(input as never, from)
  }

  async #answer({ nodeId, message }: NodeCall): Promise<Buffer> {
    const tagged = (tag: number, body: Buffer | string): Buffer => Buffer.concat([Buffer.of(tag), Buffer.from(body)])
    try {
      const { name, input } = JSON.parse(message.toString()) as { name: string; input: unknown }
      const output = await this.#run(name, input, nodeId as NodeId)
      return Buffer.isBuffer(output)
        ? tagged(BYTES_ANSWER, output)
        : tagged(JSON_ANSWER, JSON.stringify(output ?? null))
    } catch (error) {
      if (!(error instanceof AdminError))
        this.#options.logger.warn({ err: error, node: nodeId }, 'a call of another node has failed')
      return tagged(FAILURE, (error as Error).message)
    }
  }
}
