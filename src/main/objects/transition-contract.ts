/** The part of contract.ts for storage classes. */
import type { StorageClass } from '../../shared/s3/storage-classes.ts'
import type { Bucket } from '../directory/contract.ts'
import type { DatabaseIdentity, ExpiringObject, ObjectHead } from '../metadata/contract.ts'
import type { WritePace } from '../placement/reencode-blob.ts'

export interface TransitionRequest {
  bucket: Bucket
  /** The row that a lifecycle rule has selected, and what was read from it afterwards. */
  row: ExpiringObject
  record: ObjectHead
  storageClass: string
  /** The database that the work began under. */
  under: DatabaseIdentity
  pace: WritePace
  signal: AbortSignal
}

export interface ClassOperations {
  /** Asks the database which storage classes are defined. */
  definedClasses(): Promise<StorageClass[]>
  /** The defined classes as this thread knows them. `isOnKind` says whether their kind of drive takes new data. */
  knownClasses(): (StorageClass & { isOnKind: boolean })[]
  /** Moves an object to another class. Returns false if it has changed meanwhile, or if the work was ended. */
  transitionObject(request: TransitionRequest): Promise<boolean>
}
