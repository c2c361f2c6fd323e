/**
 * Runs the slow calls of each account one after the other. A thread has only two connections to the database for the
 * requests of all accounts. With turns, one account takes at most one of them for such calls, and one place among the
 * passwords that wait to be hashed.
 */
import { AnvilError } from '../../../shared/errors.ts'
import { METADATA_WAIT_MS } from '../../../shared/limits.ts'

export class Turns {
  /** For each account with a call under way: resolves when its last one has ended. */
  readonly #last = new Map<number, Promise<void>>()

  /** @throws AnvilError SlowDown if the turn came later than METADATA_WAIT_MS, and what `work` throws */
  async take<T>(tenantId: number, work: () => Promise<T>): Promise<T> {
    const [before, askedMs] = [this.#last.get(tenantId), performance.now()]
    const { promise: ended, resolve } = Promise.withResolvers<void>()
    this.#last.set(tenantId, ended)
    try {
      await before
      if (performance.now() - askedMs > METADATA_WAIT_MS) {
        throw new AnvilError('SlowDown', 'too many calls of this account are waiting')
      }
      return await work()
    } finally {
      if (this.#last.get(tenantId) === ended) this.#last.delete(tenantId)
      resolve()
    }
  }
}
