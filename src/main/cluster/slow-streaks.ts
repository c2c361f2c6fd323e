/** Turns single measurements into a steady verdict: a part is slow only if it was so several times in a row. */

export interface Times {
  ms: number
  /** What its peers take. */
  usualMs: number
}

const SLOW_IN_A_ROW = 4
const FAST_IN_A_ROW = 2
/** A part that is not measured for this long, such as an idle drive, starts anew. */
const FORGET_MS = 20_000

export class Streaks {
  readonly #streaks = new Map<string, { times: Times; slow: number; fast: number; slowAtMs: number }>()

  /** @param times null if the part was not slow this time */
  note(id: string, times: Times | null, nowMs: number): void {
    const streak = this.#streaks.get(id)
    if (times !== null) this.#streaks.set(id, { times, slow: (streak?.slow ?? 0) + 1, fast: 0, slowAtMs: nowMs })
    else if (streak !== undefined && (streak.slow < SLOW_IN_A_ROW || ++streak.fast >= FAST_IN_A_ROW))
      this.#streaks.delete(id)
  }

  slow(nowMs: number): ({ id: string } & Times)[] {
    for (const [id, { slowAtMs }] of this.#streaks) if (nowMs - slowAtMs > FORGET_MS) this.#streaks.delete(id)
    return [...this.#streaks].flatMap(([id, { times, slow }]) => (slow < SLOW_IN_A_ROW ? [] : { id, ...times }))
  }
}

/** Of two middle values, returns the lower one. Returns null without values. */
export const median = (values: readonly number[]): number | null =>
  values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)] ?? null
