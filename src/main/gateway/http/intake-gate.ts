/**
 * Pauses all uploads while the memory for request bodies is nearly used up. Pausing each upload when its own buffer is
 * full is not enough: a paused upload must still accept the bytes already read from its socket. With thousands of
 * sockets, these bytes could exceed the memory limit. So the gate checks the memory after each chunk.
 */
import type { KeptBytes } from './request-body.ts'

/** A request whose upload can be paused (`hold`) and resumed (`release`). */
export interface Holdable {
  hold(): void
  release(): void
}

export interface IntakeMemory extends KeptBytes {
  /** Returns the fraction of the memory for bodies that is in use, from 0 to 1. */
  pressure(): number
}

/**
 * Uploads are paused when the used fraction of the memory for bodies exceeds CLOSE_ABOVE, and resumed when it falls
 * below OPEN_BELOW. The two values differ, so that sockets are not paused and resumed all the time.
 *
 * The pause is short. Above a fraction of 0.75, no new upload or download may begin (native/engine/src/memory.rs). So
 * the memory above that level holds only received chunks, which running uploads will soon consume and free.
 */
const CLOSE_ABOVE = 0.85
const OPEN_BELOW = 0.8
const LOOK_AGAIN_MS = 5

export class IntakeGate {
  readonly #pressure: () => number
  readonly #requests: Iterable<{ channel: Holdable }>
  #timer: NodeJS.Timeout | null = null

  constructor(pressure: () => number, requests: Iterable<{ channel: Holdable }>) {
    this.#pressure = pressure
    this.#requests = requests
  }

  /** Whether all uploads are paused now. The gateway then pauses each new request, too. */
  get closed(): boolean {
    return this.#timer !== null
  }

  /** Call this after each received chunk. It pauses all uploads if too much memory is in use. */
  chunk(): void {
    if (this.closed || this.#pressure() <= CLOSE_ABOVE) return
    for (const { channel } of this.#requests) channel.hold()
    this.#timer = setInterval(() => {
      if (this.#pressure() < OPEN_BELOW) this.open()
    }, LOOK_AGAIN_MS)
  }

  /** Resumes all paused uploads. */
  open(): void {
    if (this.#timer === null) return
    clearInterval(this.#timer)
    this.#timer = null
    for (const { channel } of this.#requests) channel.release()
  }
}
