/** Tells whether the state folder has a database, and puts a database in place or out of the way. */
import { existsSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { syncFolder } from '../../secrets/private-file.ts'
import { postgresLayout } from './layout.ts'
import { endProcessesIn } from './postmaster.ts'

/** Earlier versions left this file in the data folder until a restore was finished. */
const UNSETTLED = 'anvil-restore-unfinished'

/** Whether the state folder has a database. The remains of an interrupted restore or removal do not count. */
export function hasDatabase(stateDir: string): boolean {
  if (!existsSync(stateDir)) return false
  const { data } = postgresLayout(stateDir)
  return existsSync(join(data, 'PG_VERSION')) && !existsSync(join(data, UNSETTLED))
}

/** Makes `folder`, which lies beside the data folder, the database. Only remains of a database may be there. */
export async function installDatabase(stateDir: string, folder: string): Promise<void> {
  const { home, data } = postgresLayout(stateDir)
  await endProcessesIn(data)
  rmSync(data, { recursive: true, force: true })
  renameSync(folder, data)
  syncFolder(home)
}

/** Renames the data folder, so that no node starts it again. Returns its new path. Its server may still be running. */
export async function retireDatabase(stateDir: string): Promise<string> {
  const { home, data } = postgresLayout(stateDir)
  await endProcessesIn(data)
  const retired = join(home, `replaced-${new Date().toISOString().replaceAll(':', '')}`)
  renameSync(data, retired)
  syncFolder(home)
  return retired
}

const supersededFolder = (stateDir: string): string => join(postgresLayout(stateDir).home, 'superseded')

/** Like `retireDatabase`, for a database that is kept only until `removeSuperseded`. */
export async function supersedeDatabase(stateDir: string): Promise<void> {
  const { home, data } = postgresLayout(stateDir)
  await endProcessesIn(data)
  await removeSuperseded(stateDir)
  renameSync(data, supersededFolder(stateDir))
  syncFolder(home)
}

export const removeSuperseded = (stateDir: string): Promise<void> =>
  rm(supersededFolder(stateDir), { recursive: true, force: true })

/** In Postgres 18's `ControlFileData` (pg_control.h): the offsets of two fields, and the state after a clean shutdown. */
const CONTROL = { state: 16, checkpoint: 32, shutDown: 1 }

/** Returns the position of the last record in the log of a server that was shut down cleanly. Otherwise null. */
export function shutdownPosition(data: string): number | null {
  const control = readFileSync(join(data, 'global', 'pg_control'))
  if (control.readUInt32LE(CONTROL.state) !== CONTROL.shutDown) return null
  return Number(control.readBigUInt64LE(CONTROL.checkpoint))
}

/** The settings in `ControlFileData` of which a standby needs at least its primary's values, with their offsets. */
const CONTROL_LIMITS = {
  max_connections: 180,
  max_worker_processes: 184,
  max_wal_senders: 188,
  max_prepared_transactions: 192,
  max_locks_per_transaction: 196,
}

/** Returns the values that the primary had at the last position which the folder has applied. */
export function limitsOfPrimary(data: string): Record<string, number> {
  const control = readFileSync(join(data, 'global', 'pg_control'))
  return Object.fromEntries(Object.entries(CONTROL_LIMITS).map(([name, offset]) => [name, control.readInt32LE(offset)]))
}
