/** The log of the region's events. Adding entries also removes the oldest ones, so an idle region needs no cleanup. */
import type { NodeId } from '../../../shared/ids.ts'
import type { JournalEntry, JournalTable, NewJournalEntry } from '../contract.ts'
import type { Pool } from '../../postgres/pool.ts'
import { CLOCK_MS } from '../commit/references.ts'
import { readNames } from './nodes.ts'

const KEPT_MS = 30 * 24 * 3_600_000
const MOST_KEPT = 100_000
/**
 * The maximum number of old entries that one `add` deletes. No caller adds that many at once, so the cleanup keeps up.
 */
const REMOVED_AT_ONCE = 2000

export class Journals implements JournalTable {
  readonly #pool: Pool

  constructor(pool: Pool) {
    this.#pool = pool
  }

  async add(nodeId: NodeId | '', entries: readonly NewJournalEntry[]): Promise<void> {
    await this.#pool.query(
      `WITH oldest AS (SELECT entry_id, time_ms FROM journal ORDER BY entry_id LIMIT ${REMOVED_AT_ONCE}),
       removed AS (
         DELETE FROM journal WHERE entry_id IN (
           SELECT entry_id FROM oldest
           WHERE time_ms < ${CLOCK_MS} - ${KEPT_MS} OR entry_id <= (SELECT max(entry_id) FROM journal) - ${MOST_KEPT})
       )
       INSERT INTO journal (time_ms, entry_key, node_id, kind, text, details)
       SELECT ${CLOCK_MS} - age, key, $1, kind, text, details
       FROM unnest(
         $2::int8[], $3::text[], $4::text[], $5::text[], $6::text[]
       ) WITH ORDINALITY AS new (age, key, kind, text, details, n)
       ORDER BY n
       ON CONFLICT (entry_key) DO NOTHING`,
      [
        nodeId,
        entries.map(({ ageMs }) => Math.round(ageMs)),
        entries.map(({ key }) => key),
        entries.map(({ kind }) => kind),
        entries.map(({ text }) => text),
        entries.map(({ details }) => (details === undefined ? '' : JSON.stringify(details))),
      ],
    )
  }

  list(youngerMs: number, after: number, limit: number): Promise<JournalEntry[]> {
    return this.#select(`entry_id > $1 AND time_ms >= ${CLOCK_MS} - $2 ORDER BY entry_id LIMIT $3`, [
      after,
      Math.min(youngerMs, KEPT_MS),
      limit,
    ])
  }

  async last(before: number, limit: number): Promise<JournalEntry[]> {
    return (await this.#select('entry_id < $1 ORDER BY entry_id DESC LIMIT $2', [before, limit])).toReversed()
  }

  async #select(which: string, values: unknown[]): Promise<JournalEntry[]> {
    const rows = await this.#pool.query<[number, number, NodeId | '', string, string, string]>(
      `SELECT entry_id, time_ms, node_id, kind, text, details FROM journal WHERE ${which}`,
      values,
    )
    if (rows.length === 0) return []
    const names = await readNames(this.#pool)
    return rows.map(([entryId, timeMs, nodeId, kind, text, details]) => ({
      entryId,
      timeMs,
      nodeId,
      kind,
      text,
      details,
      nodeName: names.node(nodeId),
      namedText: names.inText(text),
    }))
  }
}
