/** Long work for one request. It lets the other requests of its thread go on in between. */
import { setImmediate as nextTurn } from 'node:timers/promises'

const SLICE_MS = 5

export class TimeSlices {
  #beganMs = performance.now()

  /** Call this between small steps. It waits for the next turn of the event loop once a slice is used up. */
  async pause(): Promise<void> {
    if (performance.now() - this.#beganMs < SLICE_MS) return
    await nextTurn()
    this.#beganMs = performance.now()
  }
}
