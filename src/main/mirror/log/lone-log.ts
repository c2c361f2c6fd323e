/**
 * The write-ahead log (WAL) of the embedded Postgres is streamed to the drives. This file watches that stream, and
 * tells Postgres whether commits must wait until their WAL is on the drives.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Logger } from '../../../shared/logger.ts'
import type { Native } from '../../../shared/native.ts'
import { noteGap } from '../backups/stored-backups.ts'
import { withClient } from '../../postgres/connection.ts'
import type { EmbeddedPostgres } from '../../postgres/embedded/supervisor.ts'
import { storeRecoveryKit } from '../../secrets/recovery-kit.ts'
import type { MirrorDrives } from '../drives.ts'

interface WalWatchOptions {
  native: Native
  postgres: EmbeddedPostgres
  stateDir: string
  logger: Logger
}

export interface WalWatch {
  /**
   * Chooses the drives for the WAL, and tells Postgres whether commits must wait for them. It also copies the node's
   * encrypted secrets (the recovery kit) to new drives.
   */
  check(): Promise<void>
  /** Calls `check` periodically, until `stop`. */
  watch(): void
  /**
   * True if Postgres is known to delay each commit until its WAL is on the drives. False if it does not, or if its
   * setting is unknown.
   */
  commitsWait(): boolean
  stop(): Promise<void>
}

const CHECK_INTERVAL_MS = 250
/**
 * The Rust addon receives the WAL from Postgres like a standby server. If the addon is disconnected for this long,
 * commits stop waiting for it.
 */
const STANDBY_TIMEOUT_MS = 1000
const CATCH_UP_TIMEOUT_MS = 60_000

/**
 * Creates the watcher of the WAL stream, without starting it.
 * @param isStarted returns whether the mirror has finished starting
 */
export function walWatch(
  { native, postgres, stateDir, logger }: WalWatchOptions,
  { readable, walDrives, wanted }: MirrorDrives,
  isStarted: () => boolean,
): WalWatch {
  const server = postgres.clientConfig('postgres')
  /** Whether Postgres was told that commits wait for the drives, or null if that is not known. */
  let commitsWait: boolean | null = false
  let timer: NodeJS.Timeout | null = null
  let checking: Promise<void> = Promise.resolve()
  let goneSinceMs: number | null = null
  /**
   * The ids of the drives to which the recovery kit (the node's encrypted secrets) was last written, joined by commas.
   */
  let kitsOn = ''

  const check = async (): Promise<void> => {
    native.setWalDrives(walDrives(), wanted())
    await tellPostgres()
    const drives = readable().join()
    if (isStarted() && drives !== kitsOn) {
      await storeRecoveryKit(native, stateDir, readable())
      kitsOn = drives
    }
  }
  /**
   * Tells Postgres whether commits must wait until their WAL is on the drives. They wait only while the WAL stream
   * works, because they would hang otherwise. Before commits stop waiting, a "gap" record is written to the drives, so
   * that a restore knows that commits may be missing.
   */
  const tellPostgres = async (): Promise<void> => {
    const { error, copies } = native.walStatus()
    // Ignore an error of the WAL stream while Postgres itself is down. Postgres acknowledges no commits then, and
    // commits should still wait for the drives when it is back.
    const gone = error !== '' && (await answers())
    goneSinceMs = gone ? (goneSinceMs ?? performance.now()) : null
    const shouldWait =
      goneSinceMs === null || (commitsWait === true && performance.now() - goneSinceMs < STANDBY_TIMEOUT_MS)
    if (isStarted() && (!shouldWait || copies.length === 0)) await noteGap(native, readable())
    if (shouldWait === commitsWait) return
    if (!shouldWait)
      logger.error(
        { error },
        'the log of the metadata does not reach the drives: there is only one copy of the metadata for now',
      )
    commitsWait = null
    await postgres.commitsWait(shouldWait)
    commitsWait = shouldWait
  }
  const answers = (): Promise<boolean> =>
    withClient(server, (client) => client.query('SELECT')).then(
      () => true,
      () => false,
    )
  const watch = (): void => {
    timer = setTimeout(() => {
      checking = check()
        .catch((error: unknown) =>
          logger.debug({ err: error }, 'the copies of the metadata could not be checked, trying again'),
        )
        .finally(() => {
          if (timer !== null) watch()
        })
    }, CHECK_INTERVAL_MS)
  }
  return {
    check,
    watch,
    commitsWait: () => commitsWait === true,
    async stop() {
      if (timer !== null) clearTimeout(timer)
      timer = null
      await checking
      if (commitsWait !== false) await postgres.commitsWait(false)
      native.stopWal()
    },
  }
}

/** Waits until everything that was committed so far is on the drives. @throws Error */
export async function caughtUp({ native, postgres }: WalWatchOptions): Promise<void> {
  const { rows } = await withClient(postgres.clientConfig('postgres'), (client) =>
    client.query<{ position: string }>(`SELECT pg_wal_lsn_diff(pg_current_wal_flush_lsn(), '0/0')::text AS position`),
  )
  for (const deadlineMs = performance.now() + CATCH_UP_TIMEOUT_MS; ;) {
    const { error, position } = native.walStatus()
    if (error === '' && position >= Number(rows[0]!.position)) return
    if (performance.now() > deadlineMs)
      throw new Error(`the log of the embedded Postgres does not reach the drives: ${error || 'it takes too long'}`)
    await sleep(5)
  }
}
