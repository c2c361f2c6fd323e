/**
 * Keeps uploads from filling the volume of the embedded Postgres. Small objects are stored in their rows, so the reserve
 * of drives does not stop them. Postgres cannot run on a full volume, and then nothing could be deleted.
 */
import { statfsSync } from 'node:fs'
import type { DatabaseGate } from '../database-gate.ts'
import { AnvilError } from '../../../shared/errors.ts'
import { bytesOf } from '../../../shared/file-systems.ts'
import { MIB } from '../../../shared/limits.ts'

/** Uploads leave this much free, or a tenth of a small volume. */
const RESERVE_BYTES = 256 * MIB
const CACHE_MS = 100

export function isShortOfRoom(stateDir: string): boolean {
  const { totalBytes, freeBytes } = bytesOf(statfsSync(stateDir))
  return freeBytes < Math.min(RESERVE_BYTES, totalBytes / 10)
}

export const isDatabaseFull = (stateDir: string, { room }: DatabaseGate): boolean =>
  room === 'here' ? isShortOfRoom(stateDir) : room === 'short'

/**
 * Returns a function that throws AnvilError InsufficientStorage while the volume of the database is nearly full. That
 * is the volume of `stateDir`, unless another node runs the database.
 */
export function databaseRoomCheck(stateDir: string, gate: DatabaseGate): () => void {
  let checkedMs = Number.NEGATIVE_INFINITY
  let isFull = false
  return () => {
    const nowMs = performance.now()
    if (nowMs - checkedMs >= CACHE_MS) {
      isFull = isDatabaseFull(stateDir, gate)
      checkedMs = nowMs
    }
    if (isFull)
      throw new AnvilError('InsufficientStorage', 'the volume of the metadata (ANVIL_STATE_DIR) is nearly full')
  }
}
