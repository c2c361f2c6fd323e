/**
 * Runs etcd and Patroni of docker/docker-compose.ha.yml as processes, one pair for each host, with the commands and
 * settings there.
 */
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs'
import path from 'node:path'
import { clientConfigOfUrl, withClient } from '../../src/main/postgres/connection.ts'
import { until } from '../support/until.ts'
import { isInstalled } from './commands.ts'
import { composeService } from './compose.ts'
import { type Host, unplug } from './network.ts'

const files = path.resolve(import.meta.dirname, '../../docker/postgres-ha')
/** Where docs/internals/development.md installs them. */
const installed = path.resolve(import.meta.dirname, '../../.cache/ha/bin')
const PATH = `${installed}:${process.env['PATH']}`
/** Postgres refuses to run as root. */
const NOBODY = 65534
const PATIENCE_MS = 120_000

export const patroniIsInstalled = (): boolean =>
  fs.existsSync(path.join(installed, 'patroni')) ||
  (isInstalled('patroni') && isInstalled('etcd') && isInstalled('pg_rewind'))

export class PatroniHost {
  readonly host: Host
  readonly #variables: Record<string, string>
  readonly #folder: string
  readonly #children = new Set<ChildProcess>()

  /** @param variables what stands in .env */
  constructor(host: Host, variables: Record<string, string>, folder: string) {
    this.host = host
    this.#variables = { ...variables, HOST: host.address }
    this.#folder = fs.mkdtempSync(path.join(folder, `patroni-${host.label}-`))
    fs.chownSync(this.#folder, NOBODY, NOBODY)
  }

  start(): void {
    for (const name of ['etcd', 'postgres']) {
      const { command = [], environment, ports } = composeService('docker-compose.ha.yml', name, this.#variables)
      const [program = '', ...args] = command.map((part) => this.#here(part))
      const env = Object.fromEntries(
        Object.entries(environment).map(([variable, value]) => [variable, this.#here(value)]),
      )
      // A container engine would publish the server's port under this number.
      if (name === 'postgres') env['PATRONI_POSTGRESQL_LISTEN'] = `0.0.0.0:${ports[0]!.split(':')[1]}`
      const log = fs.openSync(this.#logFile(name), 'a')
      const user = [`--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups']
      const child = this.host.namespace.spawn('setpriv', [...user, program, ...args], {
        cwd: this.#folder,
        env: { PATH, ...env },
        stdio: ['ignore', log, log],
      })
      fs.closeSync(log)
      this.#children.add(child)
      child.once('exit', () => this.#children.delete(child))
    }
  }

  /** Kills the server itself; Patroni goes on. */
  crashPostgres(): void {
    const [pid = ''] = fs.readFileSync(path.join(this.#folder, '18', 'postmaster.pid'), 'utf8').split('\n')
    process.kill(Number(pid), 'SIGKILL')
  }

  /** Changes Patroni's settings for all three servers. */
  async configure(settings: Record<string, unknown>): Promise<void> {
    const login = Buffer.from(`patroni:${this.#variables['POSTGRES_PASSWORD']}`).toString('base64')
    const response = await fetch(`http://${this.host.address}:8008/config`, {
      method: 'PATCH',
      headers: { authorization: `Basic ${login}` },
      body: JSON.stringify(settings),
    })
    const text = await response.text()
    if (!response.ok) throw new Error(`Patroni answered ${response.status}: ${text}`)
  }

  /** Everything on the host ends at once and without a word to the others, as in a power failure. */
  async kill(): Promise<void> {
    const ended = Promise.all([...this.#children].map((child) => once(child, 'exit')))
    await unplug(this.host)
    await this.host.namespace.kill()
    await ended
  }

  log(): string {
    return ['etcd', 'postgres']
      .map(
        (name) => `--- ${name} on ${this.host.address}:\n${fs.readFileSync(this.#logFile(name), 'utf8').slice(-3000)}`,
      )
      .join('\n')
  }

  #logFile(name: string): string {
    return path.join(this.#folder, `${name}.log`)
  }

  /** The image has the files of docker/postgres-ha at /anvil, and a volume for the data. */
  #here(text: string): string {
    return text.replace('/var/lib/postgresql', this.#folder).replace(/^\/anvil\//, `${files}/`)
  }
}

/**
 * The address of the primary, once there is one that takes writes.
 * @param url as the nodes have it
 * @param servers their logs explain a failure
 */
export function untilPrimary(url: string, servers: readonly { log(): string | Promise<string> }[]): Promise<string> {
  return until(
    'a primary takes writes',
    () =>
      withClient(clientConfigOfUrl(url), async (client) => {
        // A commit ends when a standby has it.
        const { rowCount } = await client.query(
          `SELECT FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum')`,
        )
        return rowCount === 0 ? null : client.host
      }),
    {
      timeoutMs: PATIENCE_MS,
      everyMs: 200,
      detail: async () => (await Promise.all(servers.map(async (server) => server.log()))).join('\n'),
    },
  )
}
