/**
 * Finds out whether a transaction was committed, if its connection was lost before Postgres answered
 * (rule `unknown-outcome`).
 *
 * Every transaction that writes inserts its id into the table `commit_batches`. After a lost connection, the writer
 * tries to insert the same id, marked as aborted. If the id is already there, the transaction has committed. If the
 * insert succeeds, the transaction can never commit.
 */
import { randomUUID } from 'node:crypto'
import { asLogin, BACKEND_START_US } from '../../postgres/own-connections.ts'
import type { Pool } from '../../postgres/pool.ts'
import type { Backend } from '../../postgres/session.ts'
import { BATCH_COMMENT } from './programs.ts'

/**
 * The result of a committed batch. `modifiedMs` is its time. The three arrays are parallel: they hold the position, the
 * code (outcome.ts) and the value of each row that was refused or needs extra information.
 */
export interface BatchOutcome {
  modifiedMs: number
  ords: number[]
  codes: number[]
  values: number[]
}

export type Settlement = { committed: false } | { committed: true; outcome: BatchOutcome }

type LedgerRow = [
  committed: boolean,
  modifiedMs: number | null,
  ords: number[] | null,
  codes: number[] | null,
  values: number[] | null,
]

export class Ledger {
  readonly #pool: Pool
  /** The ids of transactions whose outcome this process knows. Their rows in `commit_batches` can be deleted. */
  #acknowledged: string[] = []

  constructor(pool: Pool) {
    this.#pool = pool
  }

  newId(): string {
    return randomUUID()
  }

  acknowledge(ids: string[]): void {
    this.#acknowledged.push(...ids)
  }

  /**
   * Removes and returns the ids of transactions whose outcome is known. The caller's next transaction should delete
   * their rows from `commit_batches`. If that transaction fails, pass the ids to `acknowledge` again.
   * @param least while fewer ids than this are waiting, none are returned. That saves DELETE statements, each of which
   * slows a small transaction by a tenth
   */
  takeAcknowledged(least = 1): string[] {
    return this.#acknowledged.length < least ? [] : this.#acknowledged.splice(0, 1000)
  }

  /**
   * Finds out whether the transaction `id` has committed. If it has not, this makes sure that it never will.
   * @throws AnvilError MetadataUnavailable if Postgres does not answer in time. The caller should then retry
   */
  async settle(id: string, backend: Backend): Promise<Settlement> {
    // The lost connection's commit may be waiting for a standby. Ending its process would let others read it, although
    // a failover can still lose it. So first commit something else: once that is replicated, the earlier commit is too.
    await this.#outcome(this.newId(), backend)
    // End the Postgres process of the lost connection. It may still be waiting for the rest of the batch, and holding
    // locks.
    await this.#pool.query(
      asLogin(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity
        WHERE pid = ${backend.pid} AND ${BACKEND_START_US} = ${backend.startUs}`),
    )
    const row = await this.#outcome(id, backend)
    if (row === null) return { committed: false }
    const [committed, modifiedMs, ords, codes, values] = row
    if (!committed) return { committed: false }
    // The commit may not have reached the synchronous standby yet. So commit an update that changes nothing: once that
    // is replicated, the earlier commit is too.
    await this.#pool.query('UPDATE commit_batches SET created_ms = created_ms WHERE batch_id = $1', [id])
    this.acknowledge([id])
    return {
      committed: true,
      outcome: { modifiedMs: modifiedMs ?? 0, ords: ords ?? [], codes: codes ?? [], values: values ?? [] },
    }
  }

  /**
   * Returns the row that `commit_batches` has for the transaction `id`. If there is none, inserts a row that marks the
   * transaction as aborted, and returns null. `tidyForAll` deletes that row once the Postgres process is gone.
   */
  async #outcome(id: string, backend: Backend): Promise<LedgerRow | null> {
    for (;;) {
      // If a running transaction has inserted the same id, this INSERT waits until that transaction ends.
      const inserted = await this.#pool.query(
        `INSERT INTO commit_batches (batch_id, created_ms, pid, backend_start_us, committed)
         VALUES ($1, floor(extract(epoch FROM now()) * 1000)::int8, $2, $3, false)
         ON CONFLICT (batch_id) DO NOTHING RETURNING committed`,
        [id, backend.pid, backend.startUs],
      )
      if (inserted.length > 0) return null
      const [row] = await this.#pool.query<LedgerRow>(
        'SELECT committed, modified_ms, ords, codes, vals FROM commit_batches WHERE batch_id = $1',
        [id],
      )
      // The row may have been deleted between the INSERT and the SELECT. That happens if an earlier call marked the id
      // as aborted but lost its answer, and `tidyForAll` has just deleted that mark. Then try the INSERT again.
      if (row !== undefined) return row
    }
  }

  /**
   * Ends the Postgres processes that have waited `stalledMs` for the rest of a batch, from any node. They hold locks,
   * and Postgres has no timeout for the data of a COPY. If the sending node is alive, it sees a lost connection, and
   * finds out the batch's outcome with `settle`.
   */
  async endStalledBatches(background: Pool, stalledMs: number): Promise<void> {
    await background.query(
      asLogin(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity
        WHERE datname = current_database() AND starts_with(query, '${BATCH_COMMENT}')
          AND (pg_has_role(usesysid, 'USAGE') OR pg_has_role('pg_signal_backend', 'USAGE'))
          AND wait_event = 'ClientRead' AND xact_start < now() - ${stalledMs} * interval '1 ms'`),
    )
  }

  /** Deletes the rows of `commit_batches` whose outcome this process already knows. */
  async tidy(): Promise<void> {
    for (let ids = this.takeAcknowledged(); ids.length > 0; ids = this.takeAcknowledged()) {
      await this.#pool.query('DELETE FROM commit_batches WHERE batch_id = ANY($1::uuid[])', [ids])
    }
  }

  /**
   * Cleans up `commit_batches` for all nodes. A row is deleted only if the Postgres process of its transaction is gone.
   * Rows of committed transactions must also be older than `keepMs`.
   */
  async tidyForAll(background: Pool, keepMs: number): Promise<void> {
    await background.query(
      `DELETE FROM commit_batches b
       WHERE (NOT committed OR created_ms < floor(extract(epoch FROM now()) * 1000)::int8 - $1)
         AND NOT EXISTS (SELECT FROM pg_stat_activity a WHERE a.pid = b.pid
           AND (
             a.backend_start IS NULL OR (extract(epoch FROM a.backend_start) * 1000000)::int8 = b.backend_start_us
           ))`,
      [keepMs],
    )
  }
}
