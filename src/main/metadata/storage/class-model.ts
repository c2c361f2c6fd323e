/** The part of ../contract.ts for storage classes. */
import type { NodeId } from '../../../shared/ids.ts'
import type { ClassLayout, StorageClass } from '../../../shared/s3/storage-classes.ts'

/** What the placement groups of one class hold, with deleted data that is not removed yet. It is approximate. */
export interface ClassSpace {
  name: string
  /** Each byte once. */
  objectBytes: number
  /** With parity and full copies. */
  storedBytes: number
  /** The part of `objectBytes` that has the code or kind of an earlier definition, and keeps it. */
  oldBytes: number
  /** The part that gets the code and kind of the class as soon as the drives allow. */
  movingBytes: number
}

/** The groups of a class that count as weak if their code is narrower than `code`. */
export interface ClassFloor {
  name: string
  code: { k: number; m: number }
  /** Groups that were opened before `sinceMs` must only reach `oldCode`. */
  sinceMs: number
  oldCode: { k: number; m: number }
}

/** Only the first database of a region has definitions. */
export interface ClassTable {
  list(): Promise<StorageClass[]>
  /**
   * Defines a class, or changes it.
   * @param rewrite whether existing data gets this layout. With null, it does not if the kind or the code changes
   */
  set(name: string, layout: ClassLayout, rewrite: boolean | null): Promise<void>
  remove(name: string): Promise<void>
  /** The running nodes whose version knows no classes. */
  earlierNodes(): Promise<NodeId[]>
  /** Compares all placement groups with these definitions. Classes without data are left out. */
  space(classes: readonly Omit<StorageClass, 'definedMs'>[]): Promise<ClassSpace[]>
}
