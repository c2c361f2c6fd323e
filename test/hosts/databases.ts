/**
 * Runs both Postgres servers of docker/docker-compose.yml as processes, with the settings, the certificate, the
 * pg_hba.conf and the role that they have there.
 */
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { startPostgres, type TestPostgres } from '../support/postgres.ts'
import { POSTGRES_FILES, runSqlFiles } from '../support/servers/compose-postgres.ts'
import { run } from './commands.ts'
import { composeService } from './compose.ts'

export interface Databases {
  /** Servers of one database each, which `config` names, with their superuser. */
  global: TestPostgres
  regional: TestPostgres
  stop(): Promise<void>
}

/** Postgres refuses to run as root. */
const NOBODY = 65534

export interface ServerOptions {
  /** The files of docker/postgres that the image runs when it makes a database. */
  scripts?: string[]
  /** The path of a network namespace. @default that of this process, which is host A's */
  network?: string
}

export async function startServers(variables: Record<string, string>, options: ServerOptions = {}): Promise<Databases> {
  const folder = mkdtempSync(path.join(tmpdir(), 'anvil-compose-'))
  const [global, regional] = await Promise.all([
    start('postgres-global', variables, folder, options),
    start('postgres-regional', variables, folder, options),
  ])
  const stop = async (): Promise<void> => {
    await Promise.all([global.stop(), regional.stop()])
    rmSync(folder, { recursive: true })
  }
  return { global, regional, stop }
}

async function start(
  service: string,
  variables: Record<string, string>,
  folder: string,
  { scripts = ['role.sql', 'mirror.sql'], network }: ServerOptions,
): Promise<TestPostgres> {
  const { command = [], environment } = composeService('docker-compose.yml', service, variables)
  const { port, hba_file: access, ...settings } = await settingsOf(command, path.join(folder, service))
  const password = environment['POSTGRES_PASSWORD']!
  const postgres = await startPostgres({
    tcp: { port: Number(port), user: 'postgres', password },
    access: readFileSync(access!, 'utf8'),
    settings: quoted(settings),
    network,
  })
  const config = await postgres.database(environment['POSTGRES_DB']!)
  await runSqlFiles(config, scripts, password)
  return { ...postgres, config }
}

/**
 * Runs docker/postgres/start with a stand-in for the image's own entrypoint, which prints the arguments that it gets.
 */
async function settingsOf(command: readonly string[], folder: string): Promise<Record<string, string>> {
  mkdirSync(folder)
  writeFileSync(path.join(folder, 'docker-entrypoint.sh'), '#!/bin/sh\nprintf "%s\\n" "$@"\n', { mode: 0o755 })
  const env = { PATH: `${folder}:${process.env['PATH']}`, PGDATA: path.join(folder, 'data') }
  const handedOn = (await run('sh', [path.join(POSTGRES_FILES, 'start'), ...command], { env })).trim().split('\n')
  await run('chown', ['-R', `${NOBODY}:${NOBODY}`, folder])
  chmodSync(path.dirname(folder), 0o755)
  const options = handedOn.slice(1)
  const settings: Record<string, string> = {}
  for (let i = 0; i < options.length; i += 2) {
    const [option, value = ''] = [options[i], options[i + 1]]
    if (option === '-p') settings['port'] = value
    else settings[value.slice(0, value.indexOf('='))] = value.slice(value.indexOf('=') + 1)
  }
  return settings
}

const quoted = (settings: Record<string, string>): Record<string, string> =>
  Object.fromEntries(Object.entries(settings).map(([name, value]) => [name, `'${value}'`]))
