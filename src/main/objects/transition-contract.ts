/** The part of contract.ts for storage classes. */
import type { StorageClass } from '../../shared/s3/storage-classes.ts'
import type { Bucket } from '../directory/contract.ts'
import type { DatabaseIdentity, ExpiringObject, ObjectHead } from '../metadata/contract.ts'
import type { PlacementPlan } from '../placement/erasure-code.ts'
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
  /** The code that a class would get if all temporarily absent drives were back. */
  usualCode: (storageClass: string) => Promise<PlacementPlan | null>
  signal: AbortSignal
}

/** `waits`: the work was ended, or the drives of the class are full or away. */
export type TransitionOutcome = 'moved' | 'changed' | 'waits'

export interface ClassOperations {
  /** Asks the database which storage classes are defined. */
  definedClasses(): Promise<StorageClass[]>
  /** The defined classes as this thread knows them. */
  knownClasses(): readonly StorageClass[]
  /** Moves an object to another class. */
  transitionObject(request: TransitionRequest): Promise<TransitionOutcome>
}
