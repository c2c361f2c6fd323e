/** Ends the holds of exports when a drive is nearly full, because free space matters more (rule `export-holds`). */
import { formatCount } from '../../../shared/amounts.ts'
import type { DriveId } from '../../../shared/ids.ts'
import type { Journal } from '../../../shared/journal.ts'
import { isNearlyFull } from '../../cluster/drives/local-drives.ts'
import type { MetadataPart } from '../../metadata/contract.ts'

export interface HoldLimitOptions {
  metadata: MetadataPart<{ exportHolds: 'endAll' }>
  /** The drives of all nodes that can be read, as their nodes last announced them. */
  announcedDrives(): readonly { driveId: DriveId; state: string; totalBytes: number; freeBytes: number }[]
  journal: Journal
}

/** While the drives have space, it does not ask the database. A drive that is being drained needs no space. */
export async function endHoldsIfFull({ metadata, announcedDrives, journal }: HoldLimitOptions): Promise<void> {
  const full = announcedDrives().find((one) => one.state === 'full' || (one.state !== 'drained' && isNearlyFull(one)))
  if (full === undefined) return
  const exports = await metadata.exportHolds.endAll()
  if (exports === 0) return
  journal.note({
    kind: 'export-holds-ended',
    details: { drive: full.driveId, exports },
    text:
      `drive ${full.driveId} is nearly full, so the data of ${formatCount(exports, 'export')} of the metadata is not ` +
      'kept any more: objects that were deleted or replaced since cannot be restored',
  })
}
