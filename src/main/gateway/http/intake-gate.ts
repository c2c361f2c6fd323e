/**
 * Pauses all uploads while the memory for bodies is nearly used up. A single upload is paused when its sink is full,
 * but it must still take what was read from its socket. With thousands of sockets, that could be more than the memory
 * limit. So the gate looks at the memory after each chunk, and pauses all sockets at once when little is left.
 */
import type { KeptBytes } from './request-body.ts'

/** A request whose body can be held back. */
export interface Holdable {
  hold(): void
  release(): void
}

export interface IntakeMemory extends KeptBytes {
  /** How much of the memory that bodies may have is used; 1 is all of it. */
  pressure(): number
}

/**
 * No request is admitted above three quarters. Memory beyond that holds chunks that arrived while their upload's stripe
 * was full, so it is freed soon. The two marks are apart, so that sockets are not paused and resumed all the time.
 */
const CLOSE_ABOVE = 0.85
const OPEN_BELOW = 0.8
const LOOK_AGAIN_MS = 5

export class IntakeGate {
  readonly #pressure: () => number
  readonly #requests: Iterable<Holdable>
  #timer: NodeJS.Timeout | null = null

  constructor(pressure: () => number, requests: Iterable<Holdable>) {
    this.#pressure = pressure
    this.#requests = requests
  }

  /** Whether bodies are held back now: a new request's is held, too. */
  get closed(): boolean {
    return this.#timer !== null
  }

  /** A chunk was taken in. */
  chunk(): void {
    if (this.closed || this.#pressure() <= CLOSE_ABOVE) return
    for (const request of this.#requests) request.hold()
    this.#timer = setInterval(() => {
      if (this.#pressure() < OPEN_BELOW) this.open()
    }, LOOK_AGAIN_MS)
  }

  /** Lets all bodies go on. */
  open(): void {
    if (this.#timer === null) return
    clearInterval(this.#timer)
    this.#timer = null
    for (const request of this.#requests) request.release()
  }
}
