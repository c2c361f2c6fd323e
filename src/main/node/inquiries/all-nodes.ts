/** Asks every node of the region the same question, and says which nodes do not answer and why. It needs no database. */
import { within } from '../../../shared/concurrency/timeout.ts'
import type { NodeId } from '../../../shared/ids.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { Names } from '../../../shared/text/names.ts'
import type { Member } from '../../cluster/membership/contract.ts'
import type { Transport } from '../../cluster/transport/contract.ts'
import type { NodeRecord } from '../../metadata/contract.ts'

export interface AllNodesOptions {
  transport: Pick<Transport, 'nodeId' | 'handle' | 'request'>
  /** The members that gossip knows, without those that an operator has removed. */
  members: () => readonly Pick<Member, 'nodeId' | 'state'>[]
  /** Reads the nodes from the database. Gossip does not know one that has been down since before this node started. */
  registered: () => Promise<readonly Pick<NodeRecord, 'nodeId'>[]>
  names: () => Pick<Names, 'node'>
  logger: Logger
}

export interface NamedNode {
  nodeId: NodeId
  /** Its name, as the status shows it. */
  host: string
}

export interface Answers<Output> {
  answered: (NamedNode & { output: Output })[]
  silent: (NamedNode & { problem: string })[]
}

/** Makes the call to one node and waits for it, in a way of the caller's own. */
type Wait = <Result>(nodeId: NodeId, call: () => Promise<Result>) => Promise<Result>

/** What crosses the network, as JSON. */
interface Answer<Output> {
  output: Output
}

const REGISTERED_TTL_MS = 10_000
const REGISTERED_TIMEOUT_MS = 1000

export class AllNodes {
  readonly #options: AllNodesOptions
  #registered: Awaited<ReturnType<AllNodesOptions['registered']>> = []
  #reading: { sinceMs: number; done: Promise<void> } | null = null

  constructor(options: AllNodesOptions) {
    this.#options = options
  }

  /**
   * Lets this node answer a question, and returns the function that asks all nodes, this one too.
   * @param protocol the name of the question. Its input and output must stay readable for other versions.
   */
  async offer<Input, Output>(
    protocol: string,
    timeoutMs: number,
    handler: (input: Input) => Output | Promise<Output>,
  ): Promise<(input: Input, wait?: Wait) => Promise<Answers<Output>>> {
    const { transport } = this.#options
    const own = async (input: Input): Promise<Answer<Output>> => ({ output: await handler(input) })
    await transport.handle(protocol, async (_from, body) => encode(await own(decode(body) as Input)))
    const ask = async (nodeId: NodeId, input: Input): Promise<Answer<Output>> =>
      nodeId === transport.nodeId
        ? within(timeoutMs, own(input))
        : (decode(await transport.request(nodeId, protocol, encode(input), { timeoutMs })) as Answer<Output>)
    return (input, wait = (_, call) => call()) => this.#askAll((nodeId) => wait(nodeId, () => ask(nodeId, input)))
  }

  async #askAll<Output>(ask: (nodeId: NodeId) => Promise<Answer<Output>>): Promise<Answers<Output>> {
    const { members, transport } = this.#options
    await this.#readRegistered()
    const names = this.#options.names()
    const nodes = new Map<NodeId, { nodeId: NodeId; state?: Member['state'] }>(
      [...this.#registered, ...members()].map((node) => [node.nodeId, node]),
    )
    const { answered, silent }: Answers<Output> = { answered: [], silent: [] }
    await Promise.all(
      [...nodes].map(async ([nodeId, { state }]) => {
        const host = names.node(nodeId)
        const fail = (problem: string): void => void silent.push({ nodeId, host, problem })
        if (nodeId !== transport.nodeId && state !== 'alive' && state !== 'suspect')
          return fail(state === 'left' ? 'it has stopped' : 'it is down, or cut off')
        try {
          const { output } = await ask(nodeId)
          answered.push({ nodeId, host, output })
        } catch (error) {
          fail(problemOf(error as Error))
        }
      }),
    )
    return { answered: answered.sort(byHost), silent: silent.sort(byHost) }
  }

  /** If the database does not answer soon, its last list stays. */
  #readRegistered(): Promise<void> {
    const { registered, logger } = this.#options
    if (this.#reading === null || performance.now() - this.#reading.sinceMs > REGISTERED_TTL_MS) {
      const read = registered().then((nodes) => void (this.#registered = nodes))
      const done = within(REGISTERED_TIMEOUT_MS, read).catch((error: unknown) =>
        logger.debug({ err: error }, 'the registered nodes could not be read'),
      )
      this.#reading = { sinceMs: performance.now(), done }
    }
    return this.#reading.done
  }
}

const problemOf = ({ name, message }: Error): string =>
  name === 'UnsupportedProtocolError' ? 'it runs an older version, or is still starting' : message

const byHost = (a: NamedNode, b: NamedNode): number =>
  a.host.localeCompare(b.host, 'en', { numeric: true }) || a.nodeId.localeCompare(b.nodeId)

const encode = (value: unknown): Buffer => Buffer.from(JSON.stringify(value))
const decode = (bytes: Uint8Array): unknown => JSON.parse(Buffer.from(bytes).toString())
