/**
 * The data folder of this node's standby, and ANVIL_STATE_DIR/standby.json. The file exists only while the folder holds a
 * server that was shut down cleanly. Without it, the folder is built anew.
 */
import { existsSync, readdirSync, renameSync, rmSync, statfsSync, statSync } from 'node:fs'
import { open, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { ClientBase } from 'pg'
import { AdminError } from '../../../shared/admin-error.ts'
import { formatBytes } from '../../../shared/amounts.ts'
import { bytesOf } from '../../../shared/file-systems.ts'
import { MIB } from '../../../shared/limits.ts'
import { postgresLayout } from '../../postgres/embedded/layout.ts'
import { endProcessesIn } from '../../postgres/embedded/postmaster.ts'
import { hasCode, syncFolder } from '../../secrets/private-file.ts'
import { readStateFile, writeStateFile } from '../../secrets/state-file.ts'
import { WAL_SEGMENT_BYTES } from '../backups/backup-list.ts'
import type { BackupOrigin } from '../backups/stored-backups.ts'

export const STANDBY_FOLDER = 'standby'

/** Settings of Postgres, of which a standby that accepts connections needs at least the values of all its primaries. */
export type Limits = Record<string, number>

export interface StoppedStandby {
  /** The folder has the log up to here. */
  position: number
  limits: Limits
  /** Whether the folder was the database, until this node handed that over at its stop. */
  wasPrimary: boolean
  /** The size of the files of all tables. Earlier versions do not store it. */
  tableBytes?: number
  /** Only the standby of an operator's server has it. */
  origin?: StandbyOrigin
}

/** The server whose backup a standby began with. */
export type StandbyOrigin = BackupOrigin & { systemId: string; timeline: number }

export const higherLimits = (one: Limits, other: Limits = {}): Limits =>
  Object.fromEntries(Object.entries(one).map(([name, value]) => [name, Math.max(value, other[name] ?? 0)]))

/** So much of the end of the log is compared with the primary's. */
const COMPARED_BYTES = 8192
/** A standby leaves this much of its disk free, or a fifth of a small disk. That is twice what uploads leave. */
const RESERVE_BYTES = 512 * MIB

const fileOf = (stateDir: string): string => join(stateDir, 'standby.json')

export const standbyFolder = (stateDir: string): string => join(postgresLayout(stateDir).home, STANDBY_FOLDER)

/** Returns null if the file is missing or cannot be used. */
export function readStopped(stateDir: string): StoppedStandby | null {
  try {
    return readStateFile<StoppedStandby>(
      fileOf(stateDir),
      ({ position, limits }) => Number.isSafeInteger(position) && typeof limits === 'object' && limits !== null,
    )
  } catch (error) {
    if (error instanceof AdminError) return null
    throw error
  }
}

export const writeStopped = (stateDir: string, stopped: StoppedStandby): void =>
  writeStateFile(fileOf(stateDir), { ...stopped, tableBytes: tableBytesOf(stateDir) })

/** Postgres' checksums show no file that was cut short or deleted while the server was stopped. */
export const hasAllFiles = (stateDir: string, { tableBytes }: StoppedStandby): boolean =>
  tableBytes === undefined || tableBytes === tableBytesOf(stateDir)

const tableBytesOf = (stateDir: string): number => bytesIn(join(standbyFolder(stateDir), 'base'))

export const forgetStopped = (stateDir: string): void => rmSync(fileOf(stateDir), { force: true })

/** Also ends a server that a killed node has left in the folder. */
export async function removeStandby(stateDir: string): Promise<void> {
  forgetStopped(stateDir)
  const folder = standbyFolder(stateDir)
  if (!existsSync(folder)) return
  await endProcessesIn(folder)
  await rm(folder, { recursive: true, force: true })
}

/** Makes the database, which was shut down cleanly and handed over, the folder of the standby. */
export async function keepAsStandby(stateDir: string, stopped: StoppedStandby): Promise<void> {
  const { home, data } = postgresLayout(stateDir)
  const folder = standbyFolder(stateDir)
  await removeStandby(stateDir)
  renameSync(data, folder)
  syncFolder(home)
  // Nobody reads these slots any more, so they would keep the standby from removing its log.
  const slots = join(folder, 'pg_replslot')
  for (const name of readdirSync(slots)) rmSync(join(slots, name), { recursive: true })
  writeStopped(stateDir, stopped)
}

/**
 * Whether an operator has stopped this node while it ran the database, and has moved the folder `postgres` away. A
 * restore on this host may then replace the database, although the stop has handed it over.
 */
export const wasDatabaseMovedAway = (stateDir: string): boolean =>
  readStopped(stateDir)?.wasPrimary === true && !existsSync(standbyFolder(stateDir))

/** The last part of the log before `position` that is in one segment. */
export function tailBefore(position: number): { position: number; length: number } {
  const length = Math.min(COMPARED_BYTES, ((position - 1) % WAL_SEGMENT_BYTES) + 1)
  return { position: position - length, length }
}

/** Whether the folder's log has these bytes at `position`. @param segment the name of their file */
export async function hasLogBytes(
  stateDir: string,
  segment: string,
  position: number,
  bytes: Buffer,
): Promise<boolean> {
  try {
    await using file = await open(join(standbyFolder(stateDir), 'pg_wal', segment))
    const { buffer } = await file.read(Buffer.alloc(bytes.length), 0, bytes.length, position % WAL_SEGMENT_BYTES)
    return bytes.equals(buffer)
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return false
    throw error
  }
}

/** Whether the primary still has the log from `position` on, and has the same bytes before it as the folder. */
export async function continuesFrom(stateDir: string, primary: ClientBase, position: number): Promise<boolean> {
  const tail = tailBefore(position)
  const { rows } = await primary.query<{ name: string; bytes: Buffer | null }>(
    `SELECT name, pg_read_binary_file('pg_wal/' || name, $2, $3, true) AS bytes
     FROM pg_walfile_name('0/0'::pg_lsn + ($1::numeric - 1)) AS name`,
    [position, tail.position % WAL_SEGMENT_BYTES, tail.length],
  )
  const { name, bytes } = rows[0]!
  return bytes?.length === tail.length && hasLogBytes(stateDir, name, tail.position, bytes)
}

/** How much more a standby may write to the disk of the state folder. It is negative if the disk is too full already. */
export function roomBytes(stateDir: string): number {
  const { totalBytes, freeBytes } = bytesOf(statfsSync(stateDir))
  return freeBytes - Math.min(RESERVE_BYTES, totalBytes / 5)
}

/** @throws AdminError unless a standby may write so much more */
export function requireRoom(stateDir: string, bytes: number): void {
  const lackingBytes = bytes - roomBytes(stateDir)
  if (lackingBytes > 0)
    throw new AdminError(`a standby needs ${formatBytes(lackingBytes)} more free space in ${stateDir}`)
}

/** A restore needs room for the database. Removes the standby if the disk cannot hold both. */
export async function makeRoomForRestore(stateDir: string): Promise<void> {
  const folder = standbyFolder(stateDir)
  if (existsSync(folder) && roomBytes(stateDir) < bytesIn(folder)) await removeStandby(stateDir)
}

function bytesIn(folder: string): number {
  if (!existsSync(folder)) return 0
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map((name) => statSync(join(folder, name), { throwIfNoEntry: false }))
    .reduce((sum, found) => sum + (found?.isFile() === true ? found.size : 0), 0)
}
