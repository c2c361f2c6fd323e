/** Counts wrong attempts by name, in the memory of one thread or in the global database for all nodes together. */
import { hash } from 'node:crypto'
import type { GlobalPool } from './global-pool.ts'

export interface Allowance {
  /** How many wrong attempts are allowed at once. */
  free: number
  /** After each period of this length, one more wrong attempt is allowed. */
  everyMs: number
}

export interface AttemptCounter {
  /** Counts an attempt if it is allowed now. @returns 0, or how long the next attempt must wait */
  take(name: string, allowance: Allowance): Promise<number>
  /** Forgets an attempt that was not wrong. */
  giveBack(name: string, allowance: Allowance): Promise<void>
}

/** The most names that a thread remembers. The name that was counted longest ago is forgotten first. */
const MOST_NAMES = 100_000

export function attemptsInMemory(now: () => number = Date.now): AttemptCounter {
  /** For each name, the time when all its attempts are forgotten. The name that was counted last is at the end. */
  const ends = new Map<string, number>()
  const endOf = (name: string): number => Math.max(ends.get(name) ?? 0, now())
  const set = (name: string, endMs: number): void => {
    ends.delete(name)
    if (endMs > now()) ends.set(name, endMs)
    if (ends.size > MOST_NAMES) ends.delete(ends.keys().next().value!)
  }
  return {
    take(name, { free, everyMs }) {
      const waitMs = endOf(name) - now() - (free - 1) * everyMs
      if (waitMs <= 0) set(name, endOf(name) + everyMs)
      return Promise.resolve(Math.max(0, waitMs))
    },
    giveBack: (name, { everyMs }) => Promise.resolve(set(name, endOf(name) - everyMs)),
  }
}

/**
 * The table has a fixed number of rows, and a hash of the name chooses one. So strangers who invent names cannot fill
 * the table, and the table does not contain passwords that people have typed into the wrong field. Two names may share
 * a row and its attempts. This is rare and does little harm.
 */
const SLOTS = 65_536
const slotOf = (name: string): number => hash('sha256', name, 'buffer').readUInt32BE() % SLOTS

/** $1 slot, $2 seconds for one attempt, $3 the most seconds that may be counted before an attempt. */
const TAKE = `
  WITH taken AS (
    INSERT INTO wrong_attempts AS w (slot, ends_at) VALUES ($1, now() + make_interval(secs => $2))
    ON CONFLICT (slot) DO UPDATE SET ends_at = greatest(w.ends_at, now()) + make_interval(secs => $2)
    WHERE w.ends_at <= now() + make_interval(secs => $3)
    RETURNING 1
  )
  SELECT EXISTS (SELECT FROM taken) AS taken,
    (SELECT extract(epoch FROM ends_at - now())::float8 FROM wrong_attempts WHERE slot = $1) AS counted`

export const attemptsInDatabase = (pool: GlobalPool): AttemptCounter => ({
  async take(name, { free, everyMs }) {
    const most = ((free - 1) * everyMs) / 1000
    const {
      rows: [row],
    } = await pool.write((client) =>
      client.query<{ taken: boolean; counted: number | null }>(TAKE, [slotOf(name), everyMs / 1000, most]),
    )
    return row!.taken ? 0 : Math.max(1, ((row!.counted ?? 0) - most) * 1000)
  },
  async giveBack(name, { everyMs }) {
    await pool.write((client) =>
      client.query('UPDATE wrong_attempts SET ends_at = ends_at - make_interval(secs => $2) WHERE slot = $1', [
        slotOf(name),
        everyMs / 1000,
      ]),
    )
  },
})
