/**
 * What all threads of a node must know of its database at each request. The main thread writes it into shared memory.
 *
 * In a cluster with a metadata mirror, a restore on other hosts may replace the database that this node still reaches.
 * The restore first stops that database's commits, and then waits for the time of a lease. So a node serves only while
 * its lease lasts, and never serves from a replaced database (rule `one-database`).
 *
 * A failover waits only for a much shorter lease, which the node gets from the primary's host (rule `primary-lease`).
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { AnvilError } from '../../shared/errors.ts'
import { METADATA_WAIT_MS } from '../../shared/limits.ts'
import type { MaybePromise } from '../../shared/maybe-promise.ts'
import { monotonicMs } from '../../shared/monotonic.ts'

/** The end of the lease in seconds, by two clocks: the monotonic one stands still while a host is suspended. */
const MONOTONIC_END = 0
const WALL_END = 1
const MODE = 2
const ROOM = 3
const NEEDS_PRIMARY_LEASE = 4
/** The last second, by the monotonic clock, in which a statement has failed for lack of disk space. 0: none has. */
const DISK_FULL_AT = 5
const CELLS = 6
/** Behind the cells: the end of the primary's lease in milliseconds, by the same two clocks. */
const PRIMARY_ENDS_AT = CELLS * Uint32Array.BYTES_PER_ELEMENT

const NO_PRIMARY_LEASE = 'the host of the database does not answer, or does not reach half of its mirror'
/** The disk counts as full for this long after the last statement that it has failed. */
const DISK_FULL_SECONDS = 15
const POLL_MS = 25
/** Requests that wait for the primary's lease check their deadline after so many polls. */
const POLLS = 10

const MODES = ['open', 'leased', 'locked'] as const
/** `here`: this node runs the embedded Postgres. Otherwise, whether the volume of the node that runs it is nearly full. */
const ROOMS = ['here', 'enough', 'short'] as const

export class DatabaseGate {
  readonly memory: SharedArrayBuffer
  readonly #cells: Uint32Array
  readonly #primaryEnds: BigInt64Array
  /** All waiting requests of this thread share it. */
  #polling: Promise<void> | null = null

  constructor(memory = new SharedArrayBuffer(PRIMARY_ENDS_AT + 2 * BigInt64Array.BYTES_PER_ELEMENT)) {
    this.memory = memory
    this.#cells = new Uint32Array(memory, 0, CELLS)
    this.#primaryEnds = new BigInt64Array(memory, PRIMARY_ENDS_AT)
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

  /** Whether Postgres has recently refused a statement of any thread, because its disk is full. */
  get hasHitFullDisk(): boolean {
    const second = Atomics.load(this.#cells, DISK_FULL_AT)
    return second > 0 && monotonicMs() / 1000 - second < DISK_FULL_SECONDS
  }

  hitFullDisk(): void {
    Atomics.store(this.#cells, DISK_FULL_AT, Math.ceil(monotonicMs() / 1000))
  }

  leaseRenewed(leftMs: number): void {
    Atomics.store(this.#cells, MONOTONIC_END, Math.max(0, (monotonicMs() + leftMs) / 1000))
    Atomics.store(this.#cells, WALL_END, (Date.now() + leftMs) / 1000)
  }

  set needsPrimaryLease(isNeeded: boolean) {
    Atomics.store(this.#cells, NEEDS_PRIMARY_LEASE, Number(isNeeded))
  }

  /** @param asked when this node has asked for the lease, by both clocks */
  primaryLeaseRenewed(asked: { monotonicMs: number; wallMs: number }, leftMs: number): void {
    const end = BigInt(Math.floor(asked.monotonicMs + leftMs))
    // Answers may overtake each other.
    if (end < Atomics.load(this.#primaryEnds, MONOTONIC_END)) return
    Atomics.store(this.#primaryEnds, MONOTONIC_END, end)
    Atomics.store(this.#primaryEnds, WALL_END, BigInt(Math.floor(asked.wallMs + leftMs)))
  }

  /** Why the node must not serve now, or '' if it may. */
  refusal(): string {
    const mode = MODES[Atomics.load(this.#cells, MODE)]
    if (mode === 'open') return ''
    if (mode === 'locked') return 'a restore of the metadata has begun'
    const [nowMs, wallMs] = [monotonicMs(), Date.now()]
    const lasts =
      nowMs / 1000 < Atomics.load(this.#cells, MONOTONIC_END) && wallMs / 1000 < Atomics.load(this.#cells, WALL_END)
    if (!lasts) return 'the database does not renew the lease of this node'
    if (Atomics.load(this.#cells, NEEDS_PRIMARY_LEASE) === 0) return ''
    const ends = this.#primaryEnds
    return nowMs < Atomics.load(ends, MONOTONIC_END) && wallMs < Atomics.load(ends, WALL_END) ? '' : NO_PRIMARY_LEASE
  }

  /**
   * Without the primary's lease, it returns a promise: a request waits for a failover as it would for its database.
   * @throws AnvilError MetadataUnavailable
   */
  requireOpen(): MaybePromise<void> {
    const refusal = this.refusal()
    if (refusal === NO_PRIMARY_LEASE) return this.#untilOpen(monotonicMs() + METADATA_WAIT_MS)
    if (refusal !== '') throw new AnvilError('MetadataUnavailable', refusal)
  }

  async #untilOpen(deadlineMs: number): Promise<void> {
    for (let refusal = NO_PRIMARY_LEASE; refusal !== ''; refusal = this.refusal()) {
      if (refusal !== NO_PRIMARY_LEASE || monotonicMs() > deadlineMs)
        throw new AnvilError('MetadataUnavailable', refusal)
      await (this.#polling ??= this.#poll().finally(() => (this.#polling = null)))
    }
  }

  async #poll(): Promise<void> {
    for (let left = POLLS; left > 0 && this.refusal() === NO_PRIMARY_LEASE; left--) await sleep(POLL_MS)
  }
}
