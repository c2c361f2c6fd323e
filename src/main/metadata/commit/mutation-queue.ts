/**
 * The mutations that wait for the group commit. This file decides which of them form the next batch, and keeps the
 * mutations of each key in order (rule `same-key`).
 */
import { performance } from 'node:perf_hooks'
import { MAX_BATCH_BYTES, MAX_BATCH_ROWS, MAX_LOCKED_KEYS } from '../../../shared/limits.ts'
import { mutationBytes, type Mutation } from './mutation.ts'
import { hasVersions } from './programs.ts'

/** The most mutations of one key in a batch. Each one costs the batch a few more statements. */
const MAX_TURNS = 32

export interface Queued {
  mutation: Mutation
  /** From `chainOf` and `kindOf` (mutation.ts). */
  chain: string
  kind: string
  /** When the mutation became ready to be sent, by the monotonic clock. */
  readyMs: number
}

export class MutationQueue<Row extends Queued> {
  /** The first mutation of each key, unless it is in a batch. There is one list for each kind of mutation. */
  readonly #ready = new Map<string, Row[]>()
  /** The mutations of each key, oldest first. They stay here while they are in a batch. */
  readonly #chains = new Map<string, Row[]>()
  #size = 0

  /** The number of mutations, with those in batches. */
  get size(): number {
    return this.#size
  }

  add(row: Row): void {
    this.#size++
    const chain = this.#chains.get(row.chain)
    if (chain !== undefined) return void chain.push(row)
    this.#chains.set(row.chain, [row])
    this.#makeReady(row)
  }

  /** The ready mutations of the kind that has waited longest, oldest first. null if none is ready. */
  longestWaiting(): Row[] | null {
    let longest: Row[] | null = null
    for (const ready of this.#ready.values()) {
      if (ready.length > 0 && (longest === null || ready[0]!.readyMs < longest[0]!.readyMs)) longest = ready
    }
    return longest
  }

  /**
   * Takes as many mutations from `longestWaiting` as one batch may hold. Each is followed by the next mutations of its
   * key, as long as they are of the same kind. Pass the batch to `finish` afterwards.
   */
  takeBatch(ready: Row[]): Row[] {
    const { kind, mutation } = ready[0]!
    const most = hasVersions(mutation.program) ? MAX_LOCKED_KEYS : MAX_BATCH_ROWS
    const batch: Row[] = []
    let [keys, bytes] = [0, 0]
    const hasRoom = (): boolean => batch.length < most && bytes < MAX_BATCH_BYTES
    while (keys < ready.length && hasRoom()) {
      const chain = this.#chains.get(ready[keys++]!.chain)!
      for (let turn = 0; turn < MAX_TURNS && chain[turn]?.kind === kind && hasRoom(); turn++) {
        batch.push(chain[turn]!)
        bytes += mutationBytes(chain[turn]!.mutation)
      }
    }
    ready.splice(0, keys)
    return batch
  }

  /**
   * Ends a batch, and makes the next mutation of each of its keys ready.
   * @param failed the mutations that have had no effect, and stay in the queue
   * @returns those of `failed` that are the first of their key. They are not made ready: the caller must send them again
   */
  finish(batch: readonly Row[], failed: ReadonlySet<Row>): Row[] {
    for (const row of batch) if (!failed.has(row)) this.#remove(row)
    return firstOfKeys(batch).flatMap(({ chain }) => {
      const next = this.#chains.get(chain)?.[0]
      if (next === undefined) return []
      if (failed.has(next)) return [next]
      this.#makeReady(next)
      return []
    })
  }

  /**
   * Takes a mutation out, so that it is not sent. The first one of a key stays if it is in a batch, because the next
   * ones must wait for that batch's outcome.
   */
  cancel(row: Row): void {
    const ready = this.#ready.get(row.kind) ?? []
    const at = ready.indexOf(row)
    if (at >= 0) {
      ready.splice(at, 1)
      this.finish([row], new Set())
    } else if (this.#chains.get(row.chain)?.[0] !== row) this.#remove(row)
  }

  #makeReady(row: Row): void {
    row.readyMs = performance.now()
    const ready = this.#ready.get(row.kind)
    if (ready === undefined) this.#ready.set(row.kind, [row])
    else ready.push(row)
  }

  #remove(row: Row): void {
    const chain = this.#chains.get(row.chain) ?? []
    const at = chain.indexOf(row)
    if (at < 0) return
    this.#size--
    if (chain.length === 1) this.#chains.delete(row.chain)
    else chain.splice(at, 1)
  }
}

/** The first mutation of each key in a batch. */
export const firstOfKeys = <Row extends Queued>(batch: readonly Row[]): Row[] =>
  batch.filter(({ chain }, i) => batch[i - 1]?.chain !== chain)

/** Returns `Batch.turns` for a batch. */
export function turnsOf(batch: readonly Queued[]): number[] | undefined {
  let turn = 0
  const turns = batch.map(({ chain }, i) => (turn = batch[i - 1]?.chain === chain ? turn + 1 : 1))
  return turns.includes(2) ? turns : undefined
}
