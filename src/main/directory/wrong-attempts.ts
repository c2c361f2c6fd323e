/**
 * Counts wrong attempts to sign in, for the rate limits in guesses.ts. Each count has a "name", which says whose
 * attempts it counts, such as an IP address or a user. The counts are in the memory of one thread, or in the global
 * database for all nodes together.
 */
import { hash } from 'node:crypto'
import { BoundedMap } from '../../shared/cache/bounded-map.ts'
import type { GlobalPool } from './global-pool.ts'

export interface Allowance {
  /** How many wrong attempts are allowed in a burst. */
  free: number
  /** After each period of this length, one more wrong attempt is allowed. */
  everyMs: number
}

export interface AttemptCounter {
  /** Counts an attempt and returns 0 if it is allowed now. Otherwise returns the milliseconds to wait. */
  take(name: string, allowance: Allowance): Promise<number>
  /** Takes back an attempt that `take` has counted, because the attempt turned out not to be wrong. */
  giveBack(name: string, allowance: Allowance): Promise<void>
}

/** How many names a thread remembers. The least recently counted name is forgotten first. */
const MOST_NAMES = 100_000

export function attemptsInMemory(now: () => number = Date.now): AttemptCounter {
  /** For each name, the time when all its attempts are forgotten. The name that was counted last is at the end. */
  const ends = new BoundedMap<string, number>(MOST_NAMES)
  const endOf = (name: string): number => Math.max(ends.get(name) ?? 0, now())
  const set = (name: string, endMs: number): void => {
    ends.delete(name)
    if (endMs > now()) ends.set(name, endMs)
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
 * The table wrong_attempts has at most this many rows, because a hash of the name chooses the row. So an attacker
 * cannot fill the table by inventing user names. The names are not stored, which matters if somebody types a password
 * as the user name. Two names may share a row and its attempts. This is rare and does little harm.
 */
const SLOTS = 65_536
const slotOf = (name: string): number => hash('sha256', name, 'buffer').readUInt32BE() % SLOTS

/**
 * SQL that counts an attempt if it is allowed. A row stores no count, but the time `ends_at` when all its attempts are
 * forgotten. Each attempt adds $2 seconds to that time. An attempt is refused if `ends_at` is more than $3 seconds in
 * the future. $1 is the row's slot.
 */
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
