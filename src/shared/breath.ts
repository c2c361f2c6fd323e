/** Long work on the main thread: it lets everything else go on in between, above all gossip. */
import { setImmediate as turn } from 'node:timers/promises'

const LONGEST_MS = 10

export class Breath {
  #beganMs = performance.now()
  #turn: Promise<void> | null = null

  /**
   * Call it often. It waits for the next turn of the event loop if this one has taken long. Several loops may share
   * one.
   */
  async take(): Promise<void> {
    while (performance.now() - this.#beganMs >= LONGEST_MS) {
      await (this.#turn ??= turn().then(() => {
        this.#turn = null
        this.#beganMs = performance.now()
      }))
    }
  }
}

/** How many items of a long list one turn looks at, at least. */
const AT_ONCE = 200

/** Looks at each item of a list that may be long. */
export async function eachInPieces<T>(all: readonly T[], look: (one: T) => void): Promise<void> {
  const breath = new Breath()
  for (let at = 0; at < all.length; at++) {
    if (at % AT_ONCE === 0) await breath.take()
    look(all[at]!)
  }
}

/** Like `Array.filter`, for lists that may be long. */
export async function filterInPieces<T>(all: readonly T[], test: (one: T) => boolean): Promise<T[]> {
  const found: T[] = []
  await eachInPieces(all, (one) => {
    if (test(one)) found.push(one)
  })
  return found
}
