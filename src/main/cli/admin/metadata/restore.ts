/**
 * The `anvil admin metadata restore` command. If the node of this host runs, that node restores. Otherwise this process
 * does, in the node's place (mirror/README.md).
 */
import { randomUUID } from 'node:crypto'
import { resolve } from 'node:path'
import { createInterface } from 'node:readline/promises'
import { AdminError } from '../../../../shared/admin-error.ts'
import { formatCount } from '../../../../shared/amounts.ts'
import { DatabaseGate } from '../../../postgres/database-gate.ts'
import { parseIsoDate } from '../../../../shared/dates.ts'
import type { DriveId } from '../../../../shared/ids.ts'
import { loadNative } from '../../../../shared/load-native.ts'
import type { Native } from '../../../../shared/native.ts'
import { openDrives } from './stopped-drives.ts'
import { KnownCluster } from '../../../cluster/known-cluster.ts'
import type { Config } from '../../../config/contract.ts'
import { NoDeploymentError } from '../../../config/load-node-config.ts'
import { answerKnownNodes, mirrorParts } from '../../../mirror/parts.ts'
import {
  requireMirrored,
  restoreMetadata as restore,
  type Restored,
  type RestoreRequest,
} from '../../../mirror/restore/restore.ts'
import { RestoreStandby } from '../../../mirror/standby/restore-standby.ts'
import { restoreContext } from '../../../node/start/mirror-routes.ts'
import { loadIdentity } from '../../../node/node-id.ts'
import { openPeerPort } from '../../../node/peers.ts'
import { startWorkerPool } from '../../../node/worker-pool.ts'
import { createLogger } from '../../../observability/logger.ts'
import { lockState } from '../../../postgres/embedded/state-lock.ts'
import { restoreRecoveryKit } from '../../../secrets/recovery-kit.ts'
import { askNode, NoNodeError } from '../../node-status.ts'
import { printLine, printNotice } from '../../output.ts'
import { withProgress } from '../../progress.ts'
import { runningNode } from '../../running-node.ts'
import { exitAs, onStopSignal } from '../../stop-signals.ts'
import { problemsOnly, requireConfig } from '../databases.ts'
import { followInNode, untilNodeServes } from './in-node.ts'

export interface RestoreArguments {
  /** The point in time to restore, as the user typed it. */
  to?: string
  /**
   * The recovery key, which decrypts the copy of the node's secrets on the drives. It is needed only if the secrets in
   * the state folder are lost too.
   */
  key?: string
  missingHostsAreOff?: boolean
  dataFolders?: string
}

export async function restoreMetadata({ to, key, missingHostsAreOff, dataFolders }: RestoreArguments): Promise<void> {
  const request: RestoreRequest = {
    untilMs: to === undefined ? null : moment(to).getTime(),
    missingAreOff: missingHostsAreOff === true,
    dataFolders: dataFolders === undefined ? null : resolve(dataFolders),
  }
  // Whoever names drives or a key means their node, not another one that runs from this checkout.
  const isNamed = [key, process.env['ANVIL_RECOVERY_KEY'], process.env['ANVIL_DATA_DIRS']].some(Boolean)
  const running = isNamed ? null : runningNode(process.env)
  // The secrets in the state folder may be lost too. With 'unkept', missing secrets get temporary values.
  const stateDir = running?.stateDir ?? requireConfig({ mayGenerate: 'unkept' }).config.stateDir
  const isInNode = await nodeAnswers(stateDir)
  const restored = isInNode
    ? await followInNode<Restored>(stateDir, '/metadata/restore', request)
    : await restoreHere(request, key)
  report(restored, request, isInNode)
  if (!isInNode || restored.folders.length > 0) return
  await untilNodeServes(stateDir)
  printLine('The cluster runs on the embedded Postgres of this host.')
}

const nodeAnswers = (stateDir: string): Promise<boolean> =>
  askNode(stateDir, 'GET', '/metadata/progress').then(
    () => true,
    (error: unknown) => {
      if (error instanceof NoNodeError) return false
      throw error
    },
  )

async function restoreHere(request: RestoreRequest, key: string | undefined): Promise<Restored> {
  const { config } = requireConfig({ mayGenerate: 'unkept' })
  const lock = await lockState(config.stateDir, 'admin')
  onStopSignal({
    stop(signal) {
      warn('the restore has been stopped. Run it again on this host: other nodes may wait for it')
      exitAs(signal)
    },
  })
  try {
    if (config.globalDatabaseUrl !== null) requireMirrored(new KnownCluster(config.stateDir))
    const native = loadNative()
    native.init({ memoryLimitBytes: config.memoryLimitBytes, logFilter: 'error', runtimeThreads: 2 })
    const drives = config.dataDirs.length === 0 ? [] : await openDrives(native, config, warn)
    const workers = startWorkerPool(native, 1, createLogger('error'))
    try {
      await requireSecrets(native, config, drives, key)
      return await restoreAsNode(requireConfig({ mayGenerate: false, isStopped: true }).config, native, drives, request)
    } finally {
      await workers.close()
      for (const driveId of drives) await native.closeDrive(driveId)
    }
  } finally {
    lock.release()
  }
}

async function restoreAsNode(
  config: Config,
  native: Native,
  ids: DriveId[],
  request: RestoreRequest,
): Promise<Restored> {
  const identity = await loadIdentity(config.stateDir)
  const drives = ids.map((driveId) => ({ path: '', driveId, state: 'online' as const, drained: false }))
  const logger = problemsOnly
  const parts = mirrorParts({
    config,
    native,
    logger,
    nodeId: identity.nodeId,
    gate: new DatabaseGate(),
    drives: () => drives,
    prefersSsd: () => false,
    restart: () => {}, // Another restore has won. This one fails at its next step.
  })
  const { deploymentId } = parts.node.cluster.content ?? {}
  const port =
    deploymentId &&
    (await openPeerPort({ config, identity, processId: randomUUID(), deploymentId, plane: native, logger }))
  if (port) answerKnownNodes(parts, port.addresses.addrs)
  const standby = new RestoreStandby(parts)
  const progress = { now: 'looking for a backup', warnings: [] }
  try {
    return await withProgress(
      () => progress.now,
      () => restore(restoreContext(parts, standby), request, progress),
    )
  } finally {
    progress.warnings.forEach(warn)
    await standby.stop().catch((error: Error) => warn(`the standby did not stop cleanly: ${error.message}`))
    if (port) await port.close()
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
    requireConfig({ mayGenerate: false, isStopped: true })
  } catch (error) {
    if (!(error instanceof NoDeploymentError)) throw error
    const key = given ?? process.env['ANVIL_RECOVERY_KEY'] ?? (await askForKey())
    if (!restoreRecoveryKit(native, stateDir, drives, key))
      throw new AdminError(
        'the recovery key does not open the kit on these drives. Each host has its own key. ' +
          'In a cluster, a restore on another host needs none',
      )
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

function report(restored: Restored, { untilMs }: RestoreRequest, isInNode: boolean): void {
  const { missingDrives, missingHosts, isWhole, adopted, objects, unreadable, folders } = restored
  const start = isInNode || folders.length > 0 ? '' : ' Start the node.'
  const asOf = untilMs === null ? '' : ` as of ${new Date(untilMs).toISOString()}`
  printLine(`restored the metadata of ${formatCount(objects, 'object')}${asOf}`)
  if (missingHosts.length > 0) printLine(`these hosts are missing: ${missingHosts.join(', ')}`)
  if (missingDrives > 0) printLine(`${missingDrives} of its drives are missing`)
  if (adopted > 0)
    printLine(`found ${formatCount(adopted, 'member')} of placement groups that had moved to other drives since then`)
  if (isWhole) printLine(`Every write, delete and change that was acknowledged is there.${start}`)
  else {
    const lastMs = restored.untilMs
    if (untilMs === null)
      printLine(
        `Everything until ${new Date(lastMs).toISOString()} is there. ` +
          'Later changes are missing if they reached only hosts or drives that are missing now.',
      )
    printLine(`${start === '' ? 'Check' : 'Start the node and check'} that the objects you need are there.`)
    printLine(
      'Nothing is removed from the drives until you run `anvil admin removal confirm`. After that, ' +
        'data that belongs to no object is deleted.',
    )
  }
  if (restored.leftOut !== '')
    printLine(`That does not include ${restored.leftOut}. What is not mirrored must still run, or have its own backup.`)
  if (unreadable > 0)
    printLine(
      `${unreadable} of the objects cannot be read: their data was removed ` +
        `since${missingDrives > 0 ? ', or lies on the missing drives' : ''}. They are listed in ${restored.unreadableFile}`,
    )
  if (folders.length > 0)
    printLine(`Start a Postgres server on each of these data folders, and the nodes go on: ${folders.join(', ')}`)
}
