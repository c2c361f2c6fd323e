/** The files of the embedded Postgres. initdb creates them once, and each start writes their settings. */
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import {
  closeSync,
  constants,
  existsSync,
  fchownSync,
  fsyncSync,
  openSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { AdminError } from '../../../shared/admin-error.ts'
import { syncFolder } from '../../secrets/private-file.ts'
import { canReach, clientNames, type Account } from './account.ts'
import { hostResources } from './host-resources.ts'
import type { Installation } from './installation.ts'
import type { Layout } from './layout.ts'
import type { Logger } from '../../../shared/logger.ts'
import { DATABASE_USER, pgHbaConf, pgIdentConf, postgresqlConf, STANDBY_CONF, standbyConf } from './settings.ts'

/** The name prefix of a data folder that is still being created. The next start deletes such folders. */
export const UNFINISHED = 'data.new-'

/**
 * Creates the database files unless they exist. They are created in a temporary folder that is renamed at the end, so
 * an interrupted call leaves no partial database.
 */
export async function ensureClusterFiles(
  layout: Layout,
  account: Account,
  install: Installation,
  logger: Logger,
  connections: number,
): Promise<void> {
  if (existsSync(layout.data)) return
  logger.info(
    { folder: layout.data, account: account.name, version: install.version },
    'creating the database of the embedded Postgres',
  )
  const name = `${UNFINISHED}${randomBytes(4).toString('hex')}`
  await initdb(layout, name, account, install)
  writeConfiguration(join(layout.home, name), account, connections)
  renameSync(join(layout.home, name), layout.data)
  syncFolder(layout.home)
}

/** Writes the configuration files of Postgres, and replaces those from earlier starts. */
export function writeConfiguration(data: string, account: Account, connections: number): void {
  const files = {
    'postgresql.conf': postgresqlConf(hostResources(data), connections),
    'pg_hba.conf': pgHbaConf(),
    'pg_ident.conf': pgIdentConf(clientNames()),
  }
  for (const [name, content] of Object.entries(files)) writeSetting(data, name, content, account)
}

/**
 * Sets whether commits wait until Anvil has copied their WAL to the drives, acting as a standby server. That takes
 * effect when the server starts or reloads its settings.
 */
export const writeStandbySetting = (data: string, waits: boolean, account: Account): void =>
  writeSetting(data, STANDBY_CONF, standbyConf(waits), account)

const writeSetting = (data: string, name: string, content: string, { uid, gid }: Account): void =>
  replaceFile(join(data, name), content, { uid, gid, mode: 0o600 })

/**
 * Replaces a file in a folder that another account can write to. That account could have placed a symbolic link there,
 * so this function never follows links.
 */
export function replaceFile(
  path: string,
  content: string,
  { uid, gid, mode, isDurable = false }: { uid: number; gid: number; mode: number; isDurable?: boolean },
): void {
  const temporary = `${path}.new`
  rmSync(temporary, { force: true })
  const fd = openSync(temporary, 'wx', mode)
  try {
    writeFileSync(fd, content)
    if (process.getuid!() === 0) fchownSync(fd, uid, gid)
    if (isDurable) fsyncSync(fd)
  } finally {
    closeSync(fd)
  }
  renameSync(temporary, path)
}

/**
 * Returns a path by which a child process under `account` can reach `layout.home`. The account may lack access to the
 * parent folders, for example below /root. In that case the child inherits an open file descriptor of the folder, and
 * the path is /proc/self/fd/N.
 */
export function homeForChild(
  layout: Layout,
  account: Account,
): { path: string; descriptor: number | null; close(): void } {
  if (canReach(account, layout.home)) return { path: layout.home, descriptor: null, close() {} }
  const descriptor = openSync(layout.home, constants.O_RDONLY | constants.O_DIRECTORY)
  return { path: `/proc/self/fd/${CHILD_DESCRIPTOR}`, descriptor, close: () => closeSync(descriptor) }
}

/** The first descriptor after standard input, output and error. */
const CHILD_DESCRIPTOR = 3

/**
 * Returns the `spawn` options for a child process under `account`. The child gets a minimal environment, not this
 * process's.
 */
export const childOptions = (account: Account) => ({
  cwd: '/',
  env: { PATH: '/usr/bin:/bin', LC_ALL: 'C', TZ: 'UTC', ...accountNames() },
  ...(account.foreign ? { uid: account.uid, gid: account.gid } : {}),
})

/**
 * Returns the environment variables of nss_wrapper, if they are set. Postgres needs a user name, and docker/entrypoint
 * uses nss_wrapper to provide one if the container's user has none.
 */
const accountNames = (): NodeJS.ProcessEnv => {
  const { LD_PRELOAD, NSS_WRAPPER_PASSWD, NSS_WRAPPER_GROUP } = process.env
  return NSS_WRAPPER_PASSWD === undefined ? {} : { LD_PRELOAD, NSS_WRAPPER_PASSWD, NSS_WRAPPER_GROUP }
}

export async function initdb(layout: Layout, name: string, account: Account, install: Installation): Promise<void> {
  const home = homeForChild(layout, account)
  try {
    const child = spawn(
      install.initdb,
      [
        '-D',
        join(home.path, name),
        '-U',
        DATABASE_USER,
        '--auth-local=peer',
        '--auth-host=reject',
        '--encoding=UTF8',
        '--locale-provider=builtin',
        '--builtin-locale=C.UTF-8',
        '--locale=C',
        '--data-checksums',
        '--no-instructions',
      ],
      {
        ...childOptions(account),
        stdio: ['ignore', 'pipe', 'pipe', ...(home.descriptor === null ? [] : [home.descriptor])],
      },
    )
    const exited = new Promise<number | null>((resolve, reject) => child.once('error', reject).once('exit', resolve))
    const [code, output, errors] = await Promise.all([exited, text(child.stdout!), text(child.stderr!)])
    if (code !== 0) throw new AdminError(`initdb failed: ${(errors || output).trim()}`)
  } finally {
    home.close()
  }
}
