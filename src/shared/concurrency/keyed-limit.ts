import pLimit, { type LimitFunction } from 'p-limit'

/** Limits how many tasks run at a time for each key. The others wait in order. */
export class KeyedLimit<Key> {
  readonly #concurrency: number
  readonly #queues = new Map<Key, { limit: LimitFunction; tasks: number }>()

  constructor(concurrency: number) {
    this.#concurrency = concurrency
  }

  /** How many tasks of this key run or wait. */
  tasksOf(key: Key): number {
    return this.#queues.get(key)?.tasks ?? 0
  }

  async run<Result>(key: Key, work: () => Promise<Result>): Promise<Result> {
    const queue = this.#queues.get(key) ?? { limit: pLimit(this.#concurrency), tasks: 0 }
    this.#queues.set(key, queue)
    queue.tasks++
    try {
      return await queue.limit(work)
    } finally {
      if (--queue.tasks === 0) this.#queues.delete(key)
    }
  }
}
