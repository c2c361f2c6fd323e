/** Divides the open files and the memory for indexes among the drives of a node. */
import { MIB } from '../../shared/limits.ts'
import type { DriveShare } from '../../shared/native/drives.ts'
import { openFilesBudget } from './open-files.ts'

/** The caches of all indexes together. What does not fit into them is read through the kernel's page cache. */
const INDEX_CACHES_BYTES = 192 * MIB
const MAX_INDEX_CACHE_BYTES = 32 * MIB

/** What each drive may use if the node has drives in the folders `config.dataDirs`. */
export const driveShare = (config: Parameters<typeof openFilesBudget>[0]): DriveShare => ({
  openFiles: openFilesBudget(config).driveFiles,
  indexCacheBytes: Math.min(MAX_INDEX_CACHE_BYTES, Math.floor(INDEX_CACHES_BYTES / config.dataDirs.length)),
})
