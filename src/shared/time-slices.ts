/** Lets a long loop give its thread to other requests now and then. */
import { setImmediate } from 'node:timers/promises'

const SLICE_MS = 5

export class TimeSlices {
  #beganMs = performance.now()

  async pause(): Promise<void> {
    if (performance.now() - this.#beganMs < SLICE_MS) return
    await setImmediate()
    this.#beganMs = performance.now()
  }
}
