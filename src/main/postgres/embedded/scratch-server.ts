/**
 * A data folder beside that of the embedded Postgres, with a server of its own that no node uses. A restore recovers a
 * backup in it, and a standby follows the embedded Postgres. The server ignores the settings in the folder, which may come from an
 * operator's server. The next start of the embedded Postgres removes a temporary folder that was left behind.
 */
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import {
  chmodSync,
  constants,
  existsSync,
  fchownSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs'
import { rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClientConfig } from 'pg'
import { AdminError } from '../../../shared/admin-error.ts'
import { syncFolder } from '../../secrets/private-file.ts'
import { giveTo, postgresAccount, type Account } from './account.ts'
import { initdb, replaceFile, UNFINISHED } from './cluster-files.ts'
import { hostResources } from './host-resources.ts'
import { installation, type Installation } from './installation.ts'
import { makeFolders, postgresLayout, SOCKET_PORT, type Layout } from './layout.ts'
import { requireMajorVersion } from './major-version.ts'
import { endProcessesIn, logTail, startPostmaster, type Postmaster } from './postmaster.ts'
import { DATABASE_USER, postgresqlConf } from './settings.ts'
import { accepts, clientConfigOf } from './supervisor.ts'

export interface ScratchStart {
  /** @param socketDir the path by which the server reaches the folder of the embedded Postgres' socket */
  settings?(socketDir: string): Record<string, string | number>
  /** The role that connects, and a database that it may connect to. @default those of the embedded Postgres */
  login?: { user: string; database: string }
  /**
   * The locales of the databases. Postgres refuses a database whose locale this host lacks, so each stands for C.UTF-8.
   * Texts then sort in another order: do not write or search rows with a text in an index.
   */
  locales?: readonly string[]
  signal?: AbortSignal
}

const AUTO_CONF = 'postgresql.auto.conf'
/** This folder in the data folder has the server's settings, until the server has stopped. */
const OWN = 'anvil-scratch'
const C_LOCALES = ['/usr/lib/locale/C.utf8', '/usr/lib/locale/C.UTF-8']
const POLL_MS = 50

/** The ports of the servers that exist now. They only name the sockets. */
const ports = new Set<number>()

export class ScratchServer {
  readonly #layout: Layout
  readonly #account: Account
  readonly #install: Installation
  readonly #port: number
  #user = DATABASE_USER
  #postmaster: Postmaster | null = null

  /** @param lastingName of the one folder that outlives this process */
  constructor(stateDir: string, lastingName?: string) {
    const layout = postgresLayout(stateDir)
    this.#account = postgresAccount(layout.data)
    this.#install = installation(this.#account)
    makeFolders(layout, this.#account)
    const data = join(layout.home, lastingName ?? `${UNFINISHED}${randomBytes(4).toString('hex')}`)
    this.#layout = { ...layout, data }
    let port = SOCKET_PORT + 1
    while (ports.has(port)) port++
    // A killed node leaves the server of that folder running, so no other one may get its port.
    ports.add((this.#port = lastingName === undefined ? port : SOCKET_PORT - 1))
  }

  get folder(): string {
    return this.#layout.data
  }

  /** Fills the folder with an empty server. */
  create(): Promise<void> {
    return initdb(this.#layout, basename(this.folder), this.#account, this.#install)
  }

  /** Fills the folder with a base backup. @throws the stream's error, or AdminError for another major version */
  async unpack(tar: AsyncIterable<Buffer>, signal?: AbortSignal): Promise<void> {
    mkdirSync(this.folder, { mode: 0o700 })
    await untar(tar, this.folder, signal)
    mkdirSync(join(this.folder, 'pg_wal'), { recursive: true })
    requireMajorVersion(this.folder, this.#install.version)
  }

  /** Replaces a file of the folder. Its content is flushed. */
  write(name: string, content: string): void {
    const { uid, gid } = this.#account
    replaceFile(join(this.folder, name), content, { uid, gid, mode: 0o600, isDurable: true })
  }

  /** Opens a file of the folder for reading and writing. A missing one is made for the server's account. */
  open(name: string): number {
    const file = openSync(join(this.folder, name), constants.O_RDWR | constants.O_CREAT, 0o600)
    if (this.#account.foreign) fchownSync(file, this.#account.uid, this.#account.gid)
    return file
  }

  /** The settings that ALTER SYSTEM has made. Use this only while the server does not run. */
  get alteredSettings(): string {
    return existsSync(join(this.folder, AUTO_CONF)) ? readFileSync(join(this.folder, AUTO_CONF), 'utf8') : ''
  }

  set alteredSettings(text: string) {
    this.write(AUTO_CONF, text)
  }

  /** Resolves when the server accepts connections. @throws AdminError with the end of its log */
  async start({ settings, login, locales = [], signal }: ScratchStart = {}): Promise<void> {
    const own = join(this.folder, OWN)
    mkdirSync(join(own, 'locales'), { recursive: true })
    if (existsSync(join(this.folder, AUTO_CONF))) renameSync(join(this.folder, AUTO_CONF), join(own, 'altered'))
    this.write(join(OWN, 'postgresql.conf'), postgresqlConf(hostResources(this.folder), 10))
    // Only this account and root can enter the folder of the socket.
    this.write(join(OWN, 'pg_hba.conf'), 'local all all trust\nlocal replication all trust\n')
    this.write(join(OWN, 'pg_ident.conf'), '')
    const plain = C_LOCALES.find((path) => existsSync(path))
    const others = [...new Set(locales)].filter((name) => name !== '' && name === basename(name))
    if (plain !== undefined) for (const name of others) symlinkSync(plain, join(own, 'locales', name))
    giveTo(this.#account, this.folder)
    chmodSync(this.folder, 0o700)
    this.#user = login?.user ?? DATABASE_USER
    const postmaster = startPostmaster(this.#layout, this.#account, this.#install, (home, socketDir) => {
      const inside = (name: string): string => join(home, basename(this.folder), OWN, name)
      const files = {
        config_file: inside('postgresql.conf'),
        hba_file: inside('pg_hba.conf'),
        ident_file: inside('pg_ident.conf'),
      }
      return {
        settings: { ...files, port: this.#port, autovacuum: 'off', ...settings?.(socketDir) },
        env: others.length > 0 && plain !== undefined ? { LOCPATH: inside('locales') } : undefined,
      }
    })
    this.#postmaster = postmaster
    let end = null as string | null
    void postmaster.gone.then((how) => (end = how))
    for (let pollMs = POLL_MS; !(await accepts(this.config(login?.database ?? 'postgres'))); pollMs *= 1.05) {
      if (end !== null) throw new AdminError(`Postgres does not start: ${end}\n${logTail(this.#layout.log)}`)
      await sleep(Math.min(pollMs, 1000), undefined, { signal })
    }
  }

  config(database: string): ClientConfig {
    return { ...clientConfigOf(this.#layout, database), port: this.#port, user: this.#user }
  }

  /** Shuts the server down cleanly, and gives the folder its own settings back. */
  async stop(): Promise<void> {
    const keepAlive = setInterval(() => {}, 1000) // The postmaster alone does not keep this process alive.
    this.#postmaster?.signal('SIGINT')
    const end = await this.#postmaster?.gone
    clearInterval(keepAlive)
    if (end !== 'it ended with code 0') throw new AdminError(`Postgres did not shut down cleanly: ${end}`)
    const own = join(this.folder, OWN)
    if (existsSync(join(own, 'altered'))) renameSync(join(own, 'altered'), join(this.folder, AUTO_CONF))
    rmSync(own, { recursive: true })
    syncFolder(this.folder)
  }

  /** Ends the server, and removes the folder unless it was renamed. */
  async remove(): Promise<void> {
    await endProcessesIn(this.folder)
    await rm(this.folder, { recursive: true, force: true })
    ports.delete(this.#port)
  }

  /** Ends the server at once, without waiting. */
  quit(): void {
    this.#postmaster?.signal('SIGQUIT')
  }
}

async function untar(tar: AsyncIterable<Buffer>, folder: string, signal?: AbortSignal): Promise<void> {
  const child = spawn('tar', ['-x', '-f', '-', '-C', folder, '--no-same-owner'], { stdio: ['pipe', 'ignore', 'pipe'] })
  let said = ''
  child.stderr.on('data', (chunk: Buffer) => (said += chunk.toString()))
  const ended = new Promise<number | null>((resolve, reject) => child.once('error', reject).once('close', resolve))
  ended.catch(() => {}) // Avoids an unhandled rejection. The promise is awaited below.
  // `tar` may exit before the stream has ended: at the end of the archive, or with an error that is reported below.
  child.stdin.on('error', () => {})
  try {
    for await (const chunk of tar) {
      signal?.throwIfAborted()
      if ((child.exitCode ?? 0) !== 0) break
      await new Promise((written) => child.stdin.write(chunk, written))
    }
  } finally {
    child.stdin.end()
    await ended
  }
  const code = await ended
  if (code !== 0) throw new Error(`tar could not unpack the backup: ${said.trim()}`)
}
