/**
 * Opens the drives that this node has used before, while it has no database. The metadata mirror needs them then: to
 * confirm commits, and for a restore. `LocalDrives` takes each of them over when the database has agreed.
 */
import { statfs } from 'node:fs/promises'
import { bytesOf } from '../../../shared/file-systems.ts'
import type { DeploymentId, DriveId } from '../../../shared/ids.ts'
import type { Native } from '../../../shared/native.ts'
import { KnownDrives } from './known-drives.ts'
import { reserveBytes, type LocalDrive, type LocalDrivesOptions } from './local-drives.ts'

type DriveInfo = Awaited<ReturnType<Native['openDrive']>>
type EarlyDrive = Pick<LocalDrive, 'path' | 'driveId' | 'state' | 'drained'>
type EarlyDrivesOptions = Pick<LocalDrivesOptions, 'native' | 'logger' | 'stateDir' | 'paths' | 'share'>

const RETRY_MS = 1000

export class EarlyDrives {
  readonly #options: EarlyDrivesOptions
  readonly #open = new Map<string, DriveInfo>()
  readonly #attempts = new Map<string, Promise<void>>()
  #timer: NodeJS.Timeout | undefined

  constructor(options: EarlyDrivesOptions) {
    this.#options = options
  }

  /** Opens the drives that are there, and keeps looking for the others. */
  async start(deploymentId: DeploymentId): Promise<void> {
    const attempt = (path: string): Promise<void> => this.#attempt(path, deploymentId)
    this.#timer = setInterval(() => this.#options.paths.forEach((path) => void attempt(path)), RETRY_MS).unref()
    await Promise.all(this.#options.paths.map(attempt))
  }

  at(path: string): EarlyDrive {
    const driveId = (this.#open.get(path)?.driveId ?? null) as DriveId | null
    return { path, driveId, state: driveId === null ? 'offline' : 'online', drained: false }
  }

  /** Returns the open drive at this path, if there is one. From the first call on, no more drives are opened. */
  async offer(path: string): Promise<DriveInfo | null> {
    clearInterval(this.#timer)
    await this.#attempts.get(path)
    return this.#open.get(path) ?? null
  }

  /** The caller has taken the drive at this path over, and will close it. */
  release(path: string): void {
    this.#open.delete(path)
  }

  async close(path: string): Promise<void> {
    const info = this.#open.get(path)
    this.release(path)
    if (info !== undefined) await this.#options.native.closeDrive(info.driveId)
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer)
    await Promise.all([...this.#open.keys()].map((path) => this.close(path)))
  }

  #attempt(path: string, deploymentId: DeploymentId): Promise<void> {
    if (this.#open.has(path)) return Promise.resolve()
    const running =
      this.#attempts.get(path) ??
      this.#tryOpen(path, deploymentId)
        .catch((error: unknown) => this.#options.logger.debug({ err: error, path }, 'a drive cannot be opened yet'))
        .finally(() => this.#attempts.delete(path))
    this.#attempts.set(path, running)
    return running
  }

  async #tryOpen(path: string, deploymentId: DeploymentId): Promise<void> {
    const { native, stateDir, paths, share } = this.#options
    const found = await native.probeDrive(path)
    if (found.state !== 'drive' || found.deploymentId !== deploymentId) return
    const { driveId } = found
    if (!KnownDrives.load(stateDir).all.some((known) => known.driveId === driveId)) return
    const reserve = reserveBytes(bytesOf(await statfs(path)).totalBytes)
    this.#open.set(
      path,
      await native.openDrive({ path, deploymentId, driveId, reserveBytes: reserve, ...share?.(paths) }),
    )
  }
}
