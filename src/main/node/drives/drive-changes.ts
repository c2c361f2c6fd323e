/** Adds a drive to the running node, or takes one out, for `anvil admin drive add` and `drive remove`. */
import { access, constants, realpath, stat } from 'node:fs/promises'
import { basename, dirname, isAbsolute, join, resolve, sep } from 'node:path'
import { AdminError } from '../../../shared/admin-error.ts'
import { fileSystemWarnings } from '../../../shared/file-systems.ts'
import type { DriveId } from '../../../shared/ids.ts'
import { MAX_DRIVES_PER_NODE } from '../../../shared/limits.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { Native } from '../../../shared/native.ts'
import { command } from '../../../shared/text/command.ts'
import { noteOperator } from '../../admin/journal.ts'
import { replaceDrive } from '../../admin/losses.ts'
import { markAdded } from '../../cluster/drives/added-mark.ts'
import { DRIVE_FILE } from '../../cluster/drives/drive-file.ts'
import { KnownDrives } from '../../cluster/drives/known-drives.ts'
import type { LocalDrives } from '../../cluster/drives/local-drives.ts'
import { addedDrives, keepAddedDrives } from '../../config/added-drives.ts'
import type { Config } from '../../config/contract.ts'
import { isInside } from '../../config/folders.ts'
import type { RegionMetadata } from '../../metadata/region/whole-region.ts'
import type { MetadataMirror } from '../../mirror/mirror.ts'
import { hasCode } from '../../secrets/private-file.ts'
import { checkLimits } from '../host-checks.ts'

export interface DriveChangesOptions {
  config: Config
  nodeId: string
  native: Native
  drives: LocalDrives
  region: RegionMetadata
  mirror: Pick<MetadataMirror, 'driveAdded'>
  logger: Logger
  /** False while the node starts or stops. */
  isServing(): boolean
}

export interface AddedDrive {
  path: string
  driveId: DriveId
  totalBytes: number
  /** Whether the metadata mirror has begun with this drive. */
  startedMirror: boolean
  warnings: string[]
}

export interface RemovedDrive {
  path: string
  /** The drive that was given up for this, and what that costs. null if the folder had no drive in use. */
  givenUp: { driveId: DriveId; cost: string } | null
}

export class DriveChanges {
  readonly #options: DriveChangesOptions
  #added: readonly string[]
  #isBusy = false

  constructor(options: DriveChangesOptions) {
    this.#options = options
    this.#added = addedDrives(options.config.stateDir)
    options.drives.on('online', (driveId) => void this.#mark(driveId))
    for (const driveId of options.drives.readable) void this.#mark(driveId)
  }

  /** @throws AdminError if the folder cannot become a drive of this node */
  add(given: string): Promise<AddedDrive> {
    return this.#alone(given, 'added', async (path) => {
      const { config, drives, mirror } = this.#options
      await this.#requireFree(path)
      const { mistakes, warnings } = checkLimits({ ...config, dataDirs: [...drives.all.map((one) => one.path), path] })
      if (mistakes[0] !== undefined) throw new AdminError(mistakes[0])
      const before = this.#added
      // The list comes first: the drive takes shards as soon as it is open, so the next start must look for it.
      this.#keep([...before.filter((other) => other !== path), path])
      const { driveId, totalBytes, fileSystem, reason } = await drives.add(path)
      if (driveId === null) {
        this.#keep(before)
        throw new AdminError(reason)
      }
      await this.#markAll()
      const sharing = fileSystemWarnings(drives.all.filter((one) => one.fileSystem === fileSystem))
      return {
        path,
        driveId,
        totalBytes,
        startedMirror: await mirror.driveAdded(),
        warnings: [...sharing, ...warnings],
      }
    })
  }

  /**
   * Takes an added folder out of the list, and gives up its drive if that has not happened yet.
   * @throws AdminError if the drive works and is not drained, or if objects cannot be read without it
   */
  remove(given: string, by: string): Promise<RemovedDrive> {
    return this.#alone(given, 'removed', async (path) => {
      const { config, drives, region: metadata } = this.#options
      if (config.listedDirs.includes(path))
        throw new AdminError('it is in ANVIL_DATA_DIRS. Take it out there, and start the node again')
      if (!this.#added.includes(path))
        throw new AdminError(`it is no added drive of this node, which has ${this.#added.join(', ') || 'none'}`)
      let givenUp: RemovedDrive['givenUp'] = null
      await drives.remove(path, async () => {
        givenUp = await this.#giveUp(path, by)
        this.#keep(this.#added.filter((other) => other !== path))
      })
      await this.#markAll()
      const text = `${path} is no longer a drive of ${config.hostName}`
      await noteOperator({ metadata, by }, { kind: 'drive-removed', text, details: { path } })
      return { path, givenUp }
    })
  }

  async #alone<T>(given: string, done: string, change: (path: string) => Promise<T>): Promise<T> {
    const refusal = (why: string): AdminError => new AdminError(`${given} cannot be ${done}: ${why}`)
    if (!isAbsolute(given)) throw refusal('it is a relative path. Give the whole path, as the node sees it')
    if (!this.#options.isServing()) throw refusal('the node is starting or stopping. Try again when it is ready')
    if (this.#isBusy) throw refusal('another drive is being added or removed. Try again afterwards')
    this.#isBusy = true
    try {
      return await change(resolve(given))
    } catch (error) {
      throw error instanceof AdminError ? refusal(error.message) : error
    } finally {
      this.#isBusy = false
    }
  }

  async #requireFree(path: string): Promise<void> {
    const { config, drives, native } = this.#options
    if (config.listedDirs.length === 0) throw new AdminError('this node keeps no data (ANVIL_DATA_DIRS is none)')
    this.#requireApart(path)
    if (drives.all.length >= MAX_DRIVES_PER_NODE)
      throw new AdminError(`this node has ${MAX_DRIVES_PER_NODE} drives, which is the most that a node takes`)
    // The addon looks first, because it gives up on a disk that hangs.
    const found = await native.probeDrive(path).catch((error: unknown) => {
      throw unusable(error)
    })
    const same = drives.all.find(({ driveId }) => found.state === 'drive' && driveId === found.driveId)
    if (same !== undefined) throw new AdminError(`it holds drive ${same.driveId}, which this node has at ${same.path}`)
    const [existing, real] = await withoutLinks(path)
    this.#requireApart(real)
    if (real.split(sep).includes('node_modules'))
      throw new AdminError('it is inside node_modules, where the next npm install deletes it')
    if (isInside(real, join(await realpath(config.stateDir), 'postgres')))
      throw new AdminError('it is within the folder of the embedded Postgres')
    if (!(await stat(existing)).isDirectory()) throw new AdminError(`${existing} is a file, not a folder`)
    for (let outer = dirname(real); outer !== dirname(outer); outer = dirname(outer))
      if (await exists(join(outer, DRIVE_FILE))) throw new AdminError(`it is within the drive at ${outer}`)
    await access(existing, constants.R_OK | constants.W_OK | constants.X_OK).catch((error: unknown) => {
      throw unusable(error)
    })
  }

  #requireApart(path: string): void {
    for (const { path: other, state, reason } of this.#options.drives.all) {
      if (other === path)
        throw new AdminError(`it is a drive of this node already, and is ${state}${reason && `: ${reason}`}`)
      if (isInside(path, other)) throw new AdminError(`it is within the drive at ${other}`)
      if (isInside(other, path)) throw new AdminError(`the drive at ${other} is within it`)
    }
  }

  async #giveUp(path: string, by: string): Promise<RemovedDrive['givenUp']> {
    const { config, drives, region: metadata } = this.#options
    const driveId = KnownDrives.load(config.stateDir).at(path)?.driveId
    const record = (await metadata.drives.list()).find((one) => one.driveId === driveId)
    if (driveId === undefined || record?.state !== 'active') return null
    if (record.nodeId !== this.#options.nodeId) {
      // The disk has moved to another host, where it stays in use.
      KnownDrives.load(config.stateDir).forget(path)
      return null
    }
    const isThere = new Map([[driveId, drives.readable.includes(driveId)]])
    try {
      return { driveId, cost: await replaceDrive({ metadata, by }, driveId, { force: false, isThere }) }
    } catch (error) {
      if (!(error instanceof AdminError)) throw error
      throw new AdminError(
        error.message.replace('use --force', () => `run ${command`anvil admin drive replace --force ${path}`}`),
      )
    }
  }

  #keep(paths: readonly string[]): void {
    keepAddedDrives(this.#options.config.stateDir, paths)
    this.#added = paths
  }

  async #markAll(): Promise<void> {
    await Promise.all(this.#options.drives.readable.map((driveId) => this.#mark(driveId)))
  }

  async #mark(driveId: DriveId): Promise<void> {
    const { native, logger } = this.#options
    try {
      await markAdded(native, driveId, this.#added)
    } catch (error) {
      logger.warn({ err: error, drive: driveId }, 'a drive could not store the list of added drives')
    }
  }
}

function unusable(error: unknown): AdminError {
  const text = (error as Error).message.replace(/^\[\w+\]\s*/, '')
  return new AdminError(
    /permission denied|read-only/i.test(text)
      ? `the node, which runs as user ${process.getuid!()}, has no permission to read and write there (${text})`
      : text,
  )
}

const exists = (path: string): Promise<boolean> =>
  access(path).then(
    () => true,
    (error: unknown) => {
      if (hasCode(error, 'ENOENT')) return false
      throw unusable(error)
    },
  )

/** Resolves the symbolic links in a path whose last parts may not exist yet. Also returns the part that exists. */
async function withoutLinks(path: string): Promise<[existing: string, real: string]> {
  if (await exists(path)) return [path, await realpath(path)]
  const [existing, real] = await withoutLinks(dirname(path))
  return [existing, join(real, basename(path))]
}
