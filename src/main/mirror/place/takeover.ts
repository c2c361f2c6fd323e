/** What a node does to take the embedded Postgres over. handover.ts has the other side. */
import { setTimeout as sleep } from 'node:timers/promises'
import { callKind } from '../../cluster/calls.ts'
import type { Place } from '../../config/metadata-place.ts'
import type { MirrorParts } from '../host.ts'
import { flushedPosition } from '../log/roster-table.ts'
import type { OwnStandby } from '../standby/own-standby.ts'
import { stageDatabase, stopAsPrimary } from './incoming.ts'

interface Finish {
  place: Place
  /** The position of the server's last record. */
  end: number
  /** postgresql.auto.conf */
  settings: string
}

export const DAY_MS = 86_400_000
/** How long the standby may take for the last of the log. Writes wait meanwhile. */
const FINISH_MS = 10_000
/** How long a standby that was built for a handover is kept for it. */
const KEPT_MS = 600_000
/** How long a node that stops waits for a database that is on its way to it. */
const ARRIVAL_MS = 5000
const POLL_MS = 50

/** Starts a standby unless one runs, and lets it catch up. */
export const PREPARE = callKind<null, void>('handover/prepare', DAY_MS)
/** Lets the standby apply the log up to this position, and write its changed pages. */
export const FLUSH = callKind<number, void>('handover/flush', 60_000)
/** Makes the standby's files the database of the new place. */
export const FINISH = callKind<Finish, void>('handover/finish', FINISH_MS + 10_000)
export const CANCEL = callKind<null, void>('handover/cancel', 30_000)

export class Takeover {
  readonly #parts: MirrorParts
  #finishedMs = Number.NEGATIVE_INFINITY

  constructor(parts: MirrorParts, standby: OwnStandby) {
    this.#parts = parts
    const { node, place } = parts
    node.calls.handle(PREPARE, async () => {
      const keeping = setInterval(() => standby.want(KEPT_MS), 1000)
      try {
        standby.want(KEPT_MS)
        await standby.ensure()
        // The first round may take long, and leaves little for the second.
        for (let round = 0; round < 2; round++)
          await standby.use(async (server) => server.replay(await flushedPosition(place.servers.regional)))
      } finally {
        clearInterval(keeping)
      }
    })
    node.calls.handle(FLUSH, (position) =>
      standby.use(async (server) => {
        await server.replay(position, AbortSignal.timeout(FLUSH.timeoutMs))
        await server.checkpoint()
      }),
    )
    node.calls.handle(FINISH, ({ place: next, end, settings }) =>
      standby.use(async (server, discard) => {
        this.#finishedMs = performance.now()
        try {
          await server.replay(end + 1, AbortSignal.timeout(FINISH_MS))
          await stopAsPrimary(server.postgres, () => settings)
          stageDatabase(node.config.stateDir, server.postgres, next)
          this.#finishedMs = performance.now()
        } finally {
          await discard()
        }
      }),
    )
    // The standby goes by itself when nobody wants it any more.
    node.calls.handle(CANCEL, () => {})
  }

  /** Waits a little if this node has just taken the database over, until that works. */
  async settled(): Promise<void> {
    const { place, logs } = this.#parts
    while (performance.now() - this.#finishedMs < ARRIVAL_MS) {
      if (place.embedded !== null) await logs.look()
      if (place.embedded !== null && logs.obstacle === '') return
      await sleep(POLL_MS)
    }
  }
}
