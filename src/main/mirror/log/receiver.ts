/** This node as a receiver of one server's log. The addon does the work (native/engine/src/wal). */
import { monotonicMs } from '../../../shared/monotonic.ts'
import type { Damage, Native } from '../../../shared/native.ts'
import type { WalStart, WalStatus } from '../../../shared/native/wal.ts'
import { logPlaceOf } from '../backups/damaged-wal.ts'

export class Receiver {
  readonly #native: Native
  #running: { log: number; source: string } | null = null
  /** A process that has just started does not know what the one before it has confirmed. */
  #confirmedMs = monotonicMs()
  #position = 0
  /** The last position at which a copy of the log is known to be damaged. */
  #damagedAt = -1

  constructor(native: Native) {
    this.#native = native
  }

  /** Receives this log from now on. Does nothing if it does so already. */
  async run(start: WalStart): Promise<void> {
    const source = JSON.stringify({ ...start, backup: null })
    if (this.#running?.source === source) return
    await this.stop()
    this.#native.startWal(start)
    this.#running = { log: start.log, source }
  }

  /** When this resolves, nothing more is confirmed to the server. */
  async stop(): Promise<void> {
    if (this.#running === null) return
    this.status()
    await this.#native.stopWal(this.#running.log)
    this.status()
    this.#running = null
  }

  /** The number of the log that it receives, or null while it does not run. */
  get log(): number | null {
    return this.#running?.log ?? null
  }

  /** null while it does not run. */
  status(): WalStatus | null {
    if (this.#running === null) return null
    const status = this.#native.walStatus(this.#running.log)
    if (status.error === '' || status.position !== this.#position) this.#confirmedMs = monotonicMs()
    this.#position = status.position
    return status
  }

  /** How long ago this node has last confirmed anything, at least. */
  get silentMs(): number {
    return this.status() === null ? monotonicMs() - this.#confirmedMs : 0
  }

  /** The position from which all wanted drives have the log undamaged, or null if none has any of it. */
  get since(): number | null {
    const copies = this.status()?.copies ?? []
    return copies.length === 0 ? null : Math.max(this.#damagedAt + 1, ...copies.map(({ since }) => since))
  }

  damaged(damage: Damage): void {
    const at = logPlaceOf(damage)
    if (at !== null && at.log === this.#running?.log && at.timeline === this.status()?.timeline)
      this.#damagedAt = Math.max(this.#damagedAt, at.position)
  }
}
