/** Watches the WAL on its way to the drives, and tells Postgres whether commits wait for it. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Logger } from '../../../shared/logger.ts'
import type { Native } from '../../../shared/native.ts'
import { noteGap } from '../../maintenance/backups/stored-backups.ts'
import { withClient } from '../../postgres/connection.ts'
import type { EmbeddedPostgres } from '../../postgres/embedded/supervisor.ts'
import { storeRecoveryKit } from '../../secrets/recovery-kit.ts'
import type { MirrorDrives } from './drives.ts'

interface WalWatchOptions {
  native: Native
  postgres: EmbeddedPostgres
  stateDir: string
  logger: Logger
}

export interface WalWatch {
  /** Chooses the drives for the WAL, tells Postgres whether to wait for them, and gives new drives the recovery kit. */
  look(): Promise<void>
  /** Calls `look` again and again, until `stop`. */
  watch(): void
  /** Whether it is certain that commits wait for the drives. */
  commitsWait(): boolean
  stop(): Promise<void>
}

const LOOK_MS = 250
/** After the standby has been away for this long, commits no longer wait for it. */
const AWAY_MS = 1000
const START_MS = 60_000

/** @param isStarted whether the node serves requests */
export function walWatch(
  { native, postgres, stateDir, logger }: WalWatchOptions,
  { readable, lasting, wanted }: MirrorDrives,
  isStarted: () => boolean,
): WalWatch {
  const server = postgres.clientConfig('postgres')
  /** Whether Postgres was told that commits wait for the drives. null: not known. */
  let commitsWait: boolean | null = false
  let timer: NodeJS.Timeout | null = null
  let looking: Promise<void> = Promise.resolve()
  let goneSinceMs: number | null = null
  /** The drives that got the recovery kit last. */
  let kitsOn = ''

  const look = async (): Promise<void> => {
    native.setWalDrives(lasting(), wanted())
    await tellPostgres()
    const drives = readable().join()
    if (isStarted() && drives !== kitsOn) {
      await storeRecoveryKit(native, stateDir, readable())
      kitsOn = drives
    }
  }
  /**
   * Commits wait for the drives only while the WAL reaches them. Before commits go on without, the drives are told that
   * some will be missing.
   */
  const tellPostgres = async (): Promise<void> => {
    const { error, copies } = native.walStatus()
    // While the server is down it answers no commit. When it is back, its commits wait as before.
    const gone = error !== '' && (await answers())
    goneSinceMs = gone ? (goneSinceMs ?? performance.now()) : null
    const shouldWait = goneSinceMs === null || (commitsWait === true && performance.now() - goneSinceMs < AWAY_MS)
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
      looking = look()
        .catch((error: unknown) =>
          logger.debug({ err: error }, 'the copies of the metadata could not be checked, trying again'),
        )
        .finally(() => {
          if (timer !== null) watch()
        })
    }, LOOK_MS)
  }
  return {
    look,
    watch,
    commitsWait: () => commitsWait === true,
    async stop() {
      if (timer !== null) clearTimeout(timer)
      timer = null
      await looking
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
  for (const deadlineMs = performance.now() + START_MS; ;) {
    const { error, position } = native.walStatus()
    if (error === '' && position >= Number(rows[0]!.position)) return
    if (performance.now() > deadlineMs)
      throw new Error(`the log of the embedded Postgres does not reach the drives: ${error || 'it takes too long'}`)
    await sleep(5)
  }
}
