/**
 * Remembers the records of the mirrored write-ahead log (WAL) that cannot be read. Shard repair cannot rebuild
 * them, because they have no row. Instead, a new backup makes them unnecessary, and they are then removed.
 */
import { BoundedMap } from '../../../shared/cache/bounded-map.ts'
import { METADATA_GROUP, type DriveId } from '../../../shared/ids.ts'
import type { Damage, Native } from '../../../shared/native.ts'
import type { LogPlace } from '../../../shared/native/wal.ts'
import { withDriveTimeout } from './stored-backups.ts'

/** Beyond this, the oldest reports are forgotten. The next scrub finds their records again. */
const MAX_RECORDS = 10_000

export class DamagedWal {
  readonly #records = new BoundedMap<Damage, true>(MAX_RECORDS)

  /** Ignores damage to anything but the WAL. */
  add(damage: Damage): void {
    if (damage.pgId !== METADATA_GROUP) return
    this.#records.set(damage, true)
  }

  list(): Damage[] {
    return [...this.#records.keys()]
  }

  /** Call this only for records that the newest backup does not need. */
  async remove(native: Pick<Native, 'deleteShards'>, records: readonly Damage[], online: DriveId[]): Promise<void> {
    for (const record of records) this.#records.delete(record)
    for (const driveId of online) {
      // After an I/O error, a record may be readable again later, and an older backup can still use it.
      const useless = records.filter((record) => record.driveId === driveId && record.reason !== 'io')
      if (useless.length > 0)
        await withDriveTimeout(
          native.deleteShards(
            driveId,
            useless,
            useless.map(() => 0),
          ),
        )
    }
  }
}

/** Where a record begins, or null for any other shard. `key` in native/engine/src/wal/records.rs encodes that. */
export function logPlaceOf({ pgId, blobId }: Damage): LogPlace | null {
  if (pgId !== METADATA_GROUP) return null
  const hex = (from: number, to: number): number => Number.parseInt(blobId.slice(from, to), 16)
  return { log: hex(0, 8), timeline: hex(8, 16), position: hex(16, 32) }
}
