/** Limits the derivations of keys, because each takes 64 MiB and about 100 ms of CPU. */
import { AnvilError } from '../../../shared/errors.ts'
import { Turns } from '../../directory/iam/turns.ts'

/** How many derivations of one tenant may run or wait. Further requests get SlowDown, and MinIO's clients retry. */
export const MAX_DERIVATIONS_OF_TENANT = 16

/** Runs one derivation at a time. Tenants take turns, so many requests of one tenant do not delay another tenant. */
export class Derivations {
  readonly #ofTenants = new Turns()
  readonly #ofAll = new Turns()

  /** @throws AnvilError SlowDown, and what `derive` throws */
  async run<T>(tenantId: number, derive: () => Promise<T>): Promise<T> {
    if (this.#ofTenants.callsOf(tenantId) >= MAX_DERIVATIONS_OF_TENANT)
      throw new AnvilError('SlowDown', 'too many admin requests of this account are waiting')
    return this.#ofTenants.take(tenantId, () => this.#ofAll.take(0, derive))
  }
}
