/**
 * The `anvil admin metadata restore` command. Nodes keep backups and the write-ahead log of the embedded Postgres on
 * their drives (node/mirror/mirror.ts). The command restores Postgres from these, to its latest state or to an earlier
 * moment.
 */
import { appendFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline/promises'
import { openFilesBudget } from '../../config/open-files.ts'
import { formatCount } from '../../../shared/amounts.ts'
import { parseIsoDate } from '../../../shared/dates.ts'
import type { Config } from '../../config/contract.ts'
import { NoDeploymentError } from '../../config/load-node-config.ts'
import { AdminError } from '../../../shared/admin-error.ts'
import { openDrives } from '../../admin/host-drives.ts'
import { restoreEmbedded, type Restored } from '../../mirror/restore/restore.ts'
import type { DriveId } from '../../../shared/ids.ts'
import { loadNative } from '../../../shared/load-native.ts'
import type { Native } from '../../../shared/native.ts'
import { createLogger } from '../../observability/logger.ts'
import { hasDatabase } from '../../postgres/embedded/restored-files.ts'
import { lockState } from '../../postgres/embedded/state-lock.ts'
import { restoreRecoveryKit } from '../../secrets/recovery-kit.ts'
import { startWorkerPool } from '../../node/worker-pool.ts'
import { problemsOnly, requireConfig } from './databases.ts'
import { printLine, printNotice } from '../output.ts'
import { withProgress } from '../progress.ts'
import { exitAs, onStopSignal } from '../stop-signals.ts'

export interface RestoreArguments {
  /** The point in time to restore, as the user typed it. */
  to?: string
  /**
   * The recovery key, which decrypts the copy of the node's secrets on the drives. It is needed only if the secrets in
   * the state folder are lost too.
   */
  key?: string
}

/**
 * The file in the state folder that lists the objects that cannot be read after a restore. Each line is `bucket/key` as
 * a JSON string.
 */
const UNREADABLE_FILE = 'unreadable-objects.txt'

export async function restoreMetadata({ to, key }: RestoreArguments): Promise<void> {
  const until = to === undefined ? null : moment(to)
  // The secrets in the state folder may be lost too. `mayGenerate: 'unkept'` lets the settings load anyway: missing
  // secrets get temporary values that are not saved.
  const { config } = requireConfig({ mayGenerate: 'unkept' })
  if (config.globalDatabaseUrl !== null)
    throw new AdminError(
      'the metadata is on your own Postgres servers: restore their backup, or use `anvil admin metadata import`',
    )
  const lock = await lockState(config.stateDir, 'admin')
  onStopSignal({ stop: exitAs })
  try {
    if (hasDatabase(config.stateDir)) {
      throw new AdminError(
        `there is a database in ${config.stateDir}/postgres: move that folder away first, ` +
          'and keep it until you have seen that everything is there',
      )
    }
    const native = loadNative()
    native.init({ memoryLimitBytes: config.memoryLimitBytes, logFilter: 'error', runtimeThreads: 2 })
    const drives = await openDrives(native, config.dataDirs, openFilesBudget(config).driveFiles, warn)
    const workers = startWorkerPool(native, 1, createLogger('error'))
    try {
      await requireSecrets(native, config, drives, key)
      const list = join(config.stateDir, UNREADABLE_FILE)
      rmSync(list, { force: true }) // An earlier restore may have left this file.
      const unreadable = (names: readonly string[]): void =>
        appendFileSync(list, names.map((name) => `${JSON.stringify(name)}\n`).join(''), { mode: 0o600 })
      const progress = { now: 'looking for a backup' }
      const restored = await withProgress(
        () => progress.now,
        () =>
          restoreEmbedded({
            native,
            drives,
            stateDir: config.stateDir,
            until,
            logger: problemsOnly,
            warn,
            unreadable,
            progress,
          }),
      )
      if (restored === null)
        throw new AdminError('no backup of the metadata that can be read was found on the drives: are drives missing?')
      report(restored, until)
      if (restored.unreadable > 0) {
        printLine(
          `${restored.unreadable} of the objects cannot be read: their data was removed ` +
            `since${restored.missing.length > 0 ? ', or lies on the missing drives' : ''}. ` +
            `They are listed in ${list}`,
        )
      }
    } finally {
      await workers.close()
      for (const driveId of drives) await native.closeDrive(driveId)
    }
  } finally {
    lock.release()
  }
}

const warn = (line: string): void => printNotice(`anvil: ${line}`)

/** Parses the value of `--to`, which must be in the past. @throws AdminError */
function moment(text: string): Date {
  const ms = parseIsoDate(text, 'local')
  if (ms === null) {
    const forms = `"2026-12-17 08:00" (this host's time) or 2026-12-17T08:00:00Z`
    throw new AdminError(`--to is ${text}, must be a moment such as ${forms}`)
  }
  if (ms > Date.now()) throw new AdminError('--to must lie in the past')
  return new Date(ms)
}

/**
 * Restores the node's secrets from the drives if they are missing from the state folder. This needs the recovery key.
 */
async function requireSecrets(
  native: Native,
  { stateDir }: Config,
  drives: readonly DriveId[],
  given: string | undefined,
): Promise<void> {
  try {
    requireConfig({ mayGenerate: false })
  } catch (error) {
    if (!(error instanceof NoDeploymentError)) throw error
    const key = given ?? process.env['ANVIL_RECOVERY_KEY'] ?? (await askForKey())
    if (!restoreRecoveryKit(native, stateDir, drives, key))
      throw new AdminError('the recovery key does not open the kit on these drives')
    printLine('the secrets and the identity of this node are back')
  }
}

async function askForKey(): Promise<string> {
  if (!process.stdin.isTTY)
    throw new AdminError(
      'the secrets of this node are lost as well: give the recovery key with --key or in ANVIL_RECOVERY_KEY',
    )
  const terminal = createInterface({ input: process.stdin, output: process.stderr })
  try {
    return await terminal.question('Recovery key (shown at the first start, `anvil admin recovery-kit`): ')
  } finally {
    terminal.close()
  }
}

function report({ missing, isWhole, adopted, objects }: Restored, until: Date | null): void {
  printLine(
    `restored the metadata of ${formatCount(objects, 'object')}${until === null ? '' : ` as of ${until.toISOString()}`}`,
  )
  if (missing.length > 0) printLine(`${missing.length} of its drives are missing`)
  if (adopted > 0)
    printLine(`found ${formatCount(adopted, 'member')} of placement groups that had moved to other drives since then`)
  if (isWhole) {
    printLine('Every write, delete and change that was acknowledged is there. Start the node.')
    return
  }
  printLine('Start the node and check that the objects you need are there.')
  printLine(
    'Nothing is removed from the drives until you run `anvil admin removal confirm`. After that, ' +
      'data that belongs to no object is deleted.',
  )
}
