/** Starts, watches and stops the embedded Postgres. ../README.md has the overview. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Client, type ClientConfig } from 'pg'
import { waitAtMost } from '../../../shared/concurrency/timeout.ts'
import { AdminError } from '../../../shared/admin-error.ts'
import { postgresAccount, type Account } from './account.ts'
import { ensureClusterFiles, writeConfiguration, writeStandbySetting } from './cluster-files.ts'
import { shutdownPosition } from './data-folder.ts'
import { installation, type Installation } from './installation.ts'
import { makeFolders, postgresLayout, removeShortSocketDir, SOCKET_PORT, socketPath, type Layout } from './layout.ts'
import { requireMajorVersion } from './major-version.ts'
import { pauseAfter, type Pauses } from '../../../shared/backoff.ts'
import type { Logger } from '../../../shared/logger.ts'
import { withClient } from '../connection.ts'
import {
  findPostmaster,
  kill,
  logTail,
  processesIn,
  startPostmaster,
  waitingForStandby,
  walSenders,
  type Postmaster,
} from './postmaster.ts'
import { DATABASE_USER } from './settings.ts'
import { removeUnfinishedFolders } from './unfinished-folders.ts'

export interface EmbeddedPostgres {
  /** The path of the server's Unix socket. */
  socket: string
  /** Returns the connection settings for one database of the server. They stay valid when the server restarts. */
  clientConfig(database: string): ClientConfig
  /** Pid of the postmaster, or null while none runs. */
  pid(): number | null
  /**
   * Sets whether commits wait until Anvil has copied their write-ahead log (WAL) to the drives. Anvil acts as a standby
   * server for that. Initially, commits do not wait.
   */
  commitsWait(waits: boolean): Promise<void>
  /**
   * Shuts Postgres down in its `fast` mode, and resolves when it has exited. It is safe to call this more than once.
   */
  stop(): Promise<void>
  /** Like `stop`, but without a checkpoint, and also if Postgres hangs. It is for a database that a failover has replaced. */
  abandon(): Promise<void>
}

export interface SupervisorOptions {
  stateDir: string
  logger: Logger
  /** The most connections that the node opens. The server accepts a few more. @default 100 */
  connections?: number
  signal?: AbortSignal
}

/** The databases that the embedded Postgres has. */
export const EMBEDDED_DATABASES = { global: 'anvil_global', regional: 'anvil_regional' } as const

const POLL_FIRST_MS = 15
const POLL_MOST_MS = 250
/** How long the first start of Postgres is retried before it fails. */
const FIRST_START_MS = 30_000
const START_PAUSES: Pauses = { firstMs: 100, longestMs: 5000 }
/**
 * The timeout of a shutdown, which writes a checkpoint. After it, Postgres is killed, and recovers at its next start.
 */
const STOP_MS = 60_000
const STUCK_MS = 2000

/**
 * Starts the embedded Postgres, or attaches to one that is already running. Creates the database files if there are
 * none. Resolves when Postgres accepts connections and has its databases. From then on, Postgres is restarted whenever
 * it exits. @throws Error with the last lines of Postgres' log, if it cannot be started
 */
export async function startEmbeddedPostgres({
  stateDir,
  logger,
  connections = 100,
  signal,
}: SupervisorOptions): Promise<EmbeddedPostgres> {
  const layout = postgresLayout(stateDir)
  const account = postgresAccount(layout.data)
  const install = installation(account)
  makeFolders(layout, account)
  await removeUnfinishedFolders(layout)
  await ensureClusterFiles(layout, account, install, logger, connections)
  requireMajorVersion(layout.data, install.version)
  const supervisor = new Supervisor(layout, account, install, logger, connections)
  const config = embeddedClientConfig(stateDir, 'postgres')
  const commitsWait = async (waits: boolean): Promise<void> => {
    writeStandbySetting(layout.data, waits, account)
    await withClient(config, (client) => client.query('SELECT pg_reload_conf()'))
  }
  // Commits can be set to wait until Anvil, acting as a standby, has copied their WAL to the drives. A killed node may
  // have left that setting on. Turn it off before Postgres starts: no standby is connected yet, so the first commits
  // would wait for ever.
  writeStandbySetting(layout.data, false, account)
  await supervisor.start(signal)
  try {
    await commitsWait(false)
    await createDatabases(config)
  } catch (error) {
    await supervisor.stop()
    throw error
  }
  return {
    socket: socketPath(layout.socketDir),
    clientConfig: (database) => embeddedClientConfig(stateDir, database),
    pid: () => supervisor.pid,
    commitsWait,
    stop: () => supervisor.stop(),
    abandon: () => supervisor.abandon(),
  }
}

/** Returns the connection settings for the embedded Postgres of a state folder. Another process may have started it. */
export function embeddedClientConfig(stateDir: string, database: string): ClientConfig {
  return clientConfigOf(postgresLayout(stateDir), database)
}

export function clientConfigOf({ socketDir }: Layout, database: string): ClientConfig {
  return {
    host: socketDir,
    port: SOCKET_PORT,
    user: DATABASE_USER,
    database,
    application_name: 'anvil',
    // pg fills missing and empty values from variables such as PGSSLMODE and PGOPTIONS, which are meant for other servers.
    ssl: false,
    sslnegotiation: 'postgres',
    options: ' ',
  }
}

class Supervisor {
  readonly #layout: Layout
  readonly #account: Account
  readonly #install: Installation
  readonly #logger: Logger
  readonly #connections: number
  readonly #stopping = new AbortController()
  #postmaster: Postmaster | null = null
  #watching: Promise<void> = Promise.resolve()
  #stopped: Promise<void> | null = null
  /** If this process exits without `stop`, Postgres ends at once, and recovers at its next start. */
  readonly #onExit = (): void => this.#postmaster?.signal('SIGQUIT')

  constructor(layout: Layout, account: Account, install: Installation, logger: Logger, connections: number) {
    this.#connections = connections
    this.#layout = layout
    this.#account = account
    this.#install = install
    this.#logger = logger
  }

  get pid(): number | null {
    return this.#postmaster?.pid ?? null
  }

  async start(signal?: AbortSignal): Promise<void> {
    const either = signal ? AbortSignal.any([signal, this.#stopping.signal]) : this.#stopping.signal
    process.on('exit', this.#onExit)
    try {
      await this.#bringUp(either, FIRST_START_MS)
    } catch (error) {
      await this.stop() // an aborted start may have left a postmaster
      throw error
    }
    this.#watching = this.#watch()
  }

  stop(): Promise<void> {
    return (this.#stopped ??= this.#stopAll())
  }

  async abandon(): Promise<void> {
    const stopped = this.stop()
    this.#postmaster?.signal('SIGQUIT')
    await waitAtMost(STUCK_MS, stopped)
    for (const pid of processesIn(this.#layout.data)) kill(pid, 'SIGKILL')
    await stopped
  }

  async #stopAll(): Promise<void> {
    this.#stopping.abort(new Error('the embedded Postgres is being stopped'))
    await this.#watching
    await this.#stopPostmaster()
    process.off('exit', this.#onExit)
    removeShortSocketDir(this.#layout)
  }

  /** Starts the postmaster again whenever it ends, until this supervisor stops. */
  async #watch(): Promise<void> {
    const stopping = this.#stopping.signal
    const stop = new Promise<null>((resolve) => stopping.addEventListener('abort', () => resolve(null), { once: true }))
    while (!stopping.aborted) {
      if (this.#postmaster) {
        const end = await Promise.race([this.#postmaster.gone, stop])
        if (end === null) return
        this.#postmaster = null
        this.#logger.error(
          { end, log: this.#layout.log },
          'the embedded Postgres ended unexpectedly, starting it again',
        )
      }
      try {
        await this.#bringUp(stopping, Infinity)
        this.#logger.info({ pid: this.pid }, 'the embedded Postgres runs again')
      } catch (error) {
        if (stopping.aborted) return
        this.#logger.error({ err: error }, 'the embedded Postgres could not be started again, trying once more')
        await waitAtMost(START_PAUSES.longestMs, stop)
      }
    }
  }

  /** Attaches to a postmaster or starts one. Retries with back-off until the database answers or `forMs` is over. */
  async #bringUp(signal: AbortSignal, forMs: number): Promise<void> {
    const began = Date.now()
    for (let attempt = 1; ; attempt++) {
      signal.throwIfAborted()
      const postmaster = this.#attachOrStart()
      this.#postmaster = postmaster
      const failure = await this.#untilReady(postmaster, signal)
      if (failure === null) {
        this.#logger.debug(
          { pid: postmaster.pid, attached: postmaster.attached, ms: Date.now() - began },
          'the embedded Postgres accepts connections',
        )
        return
      }
      this.#postmaster = null
      if (Date.now() - began > forMs)
        throw new AdminError(
          `the embedded Postgres does not start: ${failure}\n${logTail(this.#layout.log)}\n(log: ${this.#layout.log})`,
        )
      const retryMs = pauseAfter(attempt, START_PAUSES)
      this.#logger.warn({ failure, retryMs, log: this.#layout.log }, 'the embedded Postgres did not start')
      await sleep(retryMs, undefined, { signal })
    }
  }

  #attachOrStart(): Postmaster {
    const running = findPostmaster(this.#layout)
    if (running) return running
    this.#killLeftovers()
    writeConfiguration(this.#layout.data, this.#account, this.#connections)
    return startPostmaster(this.#layout, this.#account, this.#install)
  }

  /**
   * Waits until the server accepts connections, also during a long recovery. Returns null, or why the server has ended.
   */
  async #untilReady(postmaster: Postmaster, signal: AbortSignal): Promise<string | null> {
    let end: string | null = null
    void postmaster.gone.then((how) => (end = how))
    const config = clientConfigOf(this.#layout, 'postgres')
    let saidMs = Date.now()
    let pollMs = POLL_FIRST_MS
    for (;;) {
      signal.throwIfAborted()
      if (await accepts(config)) return null
      if (end !== null) return end
      if (Date.now() - saidMs > 5000) {
        saidMs = Date.now()
        this.#logger.info(
          { pid: postmaster.pid, log: this.#layout.log },
          'waiting for the embedded Postgres, which recovers from a crash or shuts down',
        )
      }
      await sleep(pollMs, undefined, { signal })
      pollMs = Math.min(pollMs * 1.2, POLL_MOST_MS) // Back off, because Postgres logs each refused connection.
    }
  }

  /** Ends the child processes that a killed postmaster has left. A new server cannot start while they exist. */
  #killLeftovers(): void {
    for (const pid of processesIn(this.#layout.data)) {
      this.#logger.debug({ pid }, 'ending a process that a killed postmaster left behind')
      try {
        process.kill(pid, 'SIGQUIT')
      } catch (error) {
        this.#logger.debug({ pid, error }, 'it was gone already')
      }
    }
  }

  async #stopPostmaster(): Promise<void> {
    const postmaster = this.#postmaster ?? findPostmaster(this.#layout)
    if (!postmaster) return
    postmaster.signal('SIGINT')
    const cut = setTimeout(() => {
      this.#logger.warn({ pid: postmaster.pid }, 'the embedded Postgres takes too long to stop, so it is killed')
      postmaster.signal('SIGQUIT')
    }, STOP_MS)
    // A connection that ends commits the removal of its temporary tables. No signal but SIGQUIT ends that commit's wait
    // for a receiver that is gone. The timer also keeps the process alive, because the awaited promises do not.
    let waiting: number[] = []
    const watch = setInterval(() => {
      const before = waiting
      waiting = waitingForStandby(this.#layout.data)
      if (waiting.some((pid) => before.includes(pid))) postmaster.signal('SIGQUIT')
    }, STUCK_MS)
    const senders = this.#watchSenders()
    await postmaster.gone
    clearInterval(senders)
    clearTimeout(cut)
    clearInterval(watch)
    this.#postmaster = null
  }

  /** After its last checkpoint, Postgres waits up to a minute for each receiver or standby that hangs. This ends that. */
  #watchSenders(): NodeJS.Timeout {
    const { data } = this.#layout
    let writtenMs = Infinity
    return setInterval(() => {
      try {
        if (shutdownPosition(data) !== null) writtenMs = Math.min(writtenMs, performance.now())
        if (performance.now() - writtenMs > STUCK_MS) for (const pid of walSenders(data)) kill(pid, 'SIGTERM')
      } catch (error) {
        this.#logger.debug({ err: error }, 'the shutdown of Postgres cannot be watched')
      }
    }, POLL_MOST_MS)
  }
}

export async function accepts(config: ClientConfig): Promise<boolean> {
  const client = new Client({ ...config, connectionTimeoutMillis: 2000 })
  client.on('error', () => {}) // Ignore the event. If connecting fails, `connect` rejects.
  try {
    await client.connect()
    return true
  } catch {
    return false // The server has not started yet, is recovering, or is shutting down.
  } finally {
    await client.end().catch(() => {}) // the connection never opened, or is closed already
  }
}

export async function createDatabases(config: ClientConfig): Promise<void> {
  const client = new Client(config)
  await client.connect()
  try {
    const { rows } = await client.query<{ datname: string }>('SELECT datname FROM pg_database')
    const have = new Set(rows.map((row) => row.datname))
    for (const name of Object.values(EMBEDDED_DATABASES)) {
      if (!have.has(name)) await client.query(`CREATE DATABASE ${name}`)
    }
  } finally {
    await client.end()
  }
}
