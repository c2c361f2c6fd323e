/**
 * A queue for each account, which runs its slow calls one at a time. A thread has only two database connections for the
 * requests of all accounts. With the queue, the slow calls of one account use at most one of them, and hash at most one
 * password at a time.
 */
import { KeyedLimit } from '../../../shared/concurrency/keyed-limit.ts'
import { AnvilError } from '../../../shared/errors.ts'
import { METADATA_WAIT_MS } from '../../../shared/limits.ts'

export class Turns {
  readonly #queues = new KeyedLimit<number>(1)

  /** How many calls of the account run or wait. */
  callsOf(tenantId: number): number {
    return this.#queues.tasksOf(tenantId)
  }

  /**
   * Runs `work` after the account's earlier calls.
   * @throws AnvilError SlowDown if it waited longer than METADATA_WAIT_MS, and what `work` throws
   */
  take<T>(tenantId: number, work: () => Promise<T>): Promise<T> {
    const askedMs = performance.now()
    return this.#queues.run(tenantId, () => {
      if (performance.now() - askedMs > METADATA_WAIT_MS)
        throw new AnvilError('SlowDown', 'too many calls of this account are waiting')
      return work()
    })
  }
}
