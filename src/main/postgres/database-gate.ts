/**
 * What all threads of a node must know of its database at each request. The main thread writes it into shared memory.
 *
 * In a cluster with a metadata mirror, a restore on other hosts may replace the database that this node still reaches.
 * The restore first stops that database's commits, and then waits for the time of a lease. So a node serves only while
 * its lease lasts, and never serves from a replaced database (rule `one-database`).
 */
import { AnvilError } from '../../shared/errors.ts'
import { monotonicMs } from '../../shared/monotonic.ts'

/** The end of the lease in seconds, by two clocks: the monotonic one stands still while a host is suspended. */
const MONOTONIC_END = 0
const WALL_END = 1
const MODE = 2
const ROOM = 3

const MODES = ['open', 'leased', 'locked'] as const
/** `here`: this node runs the embedded Postgres. Otherwise, whether the volume of the node that runs it is nearly full. */
const ROOMS = ['here', 'enough', 'short'] as const

export class DatabaseGate {
  readonly memory: SharedArrayBuffer
  readonly #cells: Uint32Array

  constructor(memory = new SharedArrayBuffer(4 * Uint32Array.BYTES_PER_ELEMENT)) {
    this.memory = memory
    this.#cells = new Uint32Array(memory)
  }

  /** `open`: the node always serves. `leased`: only while its lease lasts. `locked`: a restore has stopped it. */
  set mode(mode: (typeof MODES)[number]) {
    Atomics.store(this.#cells, MODE, MODES.indexOf(mode))
  }

  get room(): (typeof ROOMS)[number] {
    return ROOMS[Atomics.load(this.#cells, ROOM)]!
  }

  set room(room: (typeof ROOMS)[number]) {
    Atomics.store(this.#cells, ROOM, ROOMS.indexOf(room))
  }

  leaseRenewed(leftMs: number): void {
    Atomics.store(this.#cells, MONOTONIC_END, Math.max(0, (monotonicMs() + leftMs) / 1000))
    Atomics.store(this.#cells, WALL_END, (Date.now() + leftMs) / 1000)
  }

  /** Why the node must not serve now, or '' if it may. */
  refusal(): string {
    const mode = MODES[Atomics.load(this.#cells, MODE)]
    if (mode === 'open') return ''
    if (mode === 'locked') return 'a restore of the metadata has begun'
    const lasts =
      monotonicMs() / 1000 < Atomics.load(this.#cells, MONOTONIC_END) &&
      Date.now() / 1000 < Atomics.load(this.#cells, WALL_END)
    return lasts ? '' : 'the database does not renew the lease of this node'
  }

  /** @throws AnvilError MetadataUnavailable */
  requireOpen(): void {
    const refusal = this.refusal()
    if (refusal !== '') throw new AnvilError('MetadataUnavailable', refusal)
  }
}
