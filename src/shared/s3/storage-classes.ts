/** Kinds of drives, and the storage classes that an operator gives a kind and an erasure code. */

export const DRIVE_KINDS = ['ssd', 'hdd'] as const
export type DriveKind = (typeof DRIVE_KINDS)[number]

export const STANDARD = 'STANDARD'

/**
 * The classes that Anvil accepts: those whose objects can be read at once. The archive classes (GLACIER, DEEP_ARCHIVE)
 * need RestoreObject, which Anvil lacks. Lifecycle rules move objects only to a class that is later in this list.
 */
export const STORAGE_CLASSES: readonly string[] = [
  STANDARD,
  'REDUCED_REDUNDANCY',
  'STANDARD_IA',
  'INTELLIGENT_TIERING',
  'ONEZONE_IA',
  'GLACIER_IR',
]

/** Where the objects of a class go. */
export interface ClassLayout {
  /** null: any drive. */
  kind: DriveKind | null
  /** null: the code follows ANVIL_ERASURE_CODE. */
  code: { k: number; m: number } | null
  /** Whether a class on `hdd` keeps the full copies of its small objects on SSDs. */
  smallOnSsd: boolean
}

export interface StorageClass extends ClassLayout {
  name: string
  /** Placement groups that were opened before this time keep their code and their kinds of drives. */
  sinceMs: number
  /** Objects that got this class before this time lie with those of STANDARD. */
  definedMs: number
}

/** The layout of STANDARD while nobody has defined it. */
export const PLAIN_LAYOUT: ClassLayout = { kind: null, code: null, smallOnSsd: false }

/** The definition that places the objects of a class: its own, or else that of STANDARD. */
export const definitionFor = (classes: readonly StorageClass[], storageClass: string): StorageClass | undefined =>
  classes.find(({ name }) => name === storageClass) ?? classes.find(({ name }) => name === STANDARD)

/** Whether the kinds of drives matter. If not, repair, rebalancing and the metadata mirror treat all drives alike. */
export const usesKinds = (classes: readonly ClassLayout[]): boolean => classes.some(({ kind }) => kind !== null)

/** Such as `8+3 on hdd, small objects on ssd`. */
export const layoutText = ({ kind, code, smallOnSsd }: ClassLayout): string =>
  `${code === null ? 'the default code' : `${code.k}+${code.m}`} on ${kind ?? 'all drives'}` +
  (smallOnSsd ? ', small objects on ssd' : '')
