/** What a client asks of a bucket, and what it is told. */
import type { Content } from './content.ts'

/** Each field has an ETag. `true` stands for `*`. */
export interface Condition {
  ifMatch?: string
  ifNoneMatch?: true | string
}

/** Without `versionId`: the current version. `null` is written as text, as in S3. */
export interface Name {
  key: string
  versionId?: string
}

/**
 * Tags are one text, as in the header x-amz-tagging. A retention is a number: the greater, the later it ends. A write
 * without `storageClass` asks for STANDARD.
 */
export type Operation =
  | {
      kind: 'put'
      key: string
      content: Content
      label: string
      tags: string
      condition: Condition
      encrypted: boolean
      storageClass?: string
    }
  | { kind: 'append'; key: string; content: Content; offset: number }
  /** Without `label`, the copy keeps that of its source. It always keeps the tags, and never the class. */
  | {
      kind: 'copy'
      key: string
      source: Name
      label?: string
      condition: Condition
      encrypted: boolean
      storageClass?: string
    }
  /**
   * `upload` names the upload among those of the round. The part comes after `before`, the parts that were uploaded.
   */
  | { kind: 'copyPart'; upload: string; source: Name; range?: readonly [start: number, end: number] }
  | {
      kind: 'complete'
      key: string
      upload: string
      before: Content
      isCopied: boolean
      label: string
      condition: Condition
      storageClass?: string
    }
  | { kind: 'rename'; key: string; from: string; condition: Pick<Condition, 'ifNoneMatch'> }
  | ({ kind: 'tag'; tags: string } & Name)
  | ({ kind: 'retain'; retention: number; bypass: boolean } & Name)
  | ({ kind: 'hold'; hold: boolean } & Name)
  | ({ kind: 'delete'; condition: Pick<Condition, 'ifMatch'>; bypass: boolean } & Name)
  | { kind: 'versioning'; status: 'Enabled' | 'Suspended' }
  /** With `by`, the client looks at the current version without reading its bytes. */
  | ({ kind: 'get'; range?: readonly [start: number, end: number]; by?: 'head' | 'listing' } & Name)
  | ({ kind: 'getTags' } & Name)
  | { kind: 'listVersions'; key: string }

export const READS: ReadonlySet<Operation['kind']> = new Set(['get', 'getTags', 'listVersions'])

/** What an answer says. An absent field says nothing. */
export interface Told {
  /** '' for success. */
  code: string
  versionId?: string
  etag?: string
  /** Of the whole object. */
  size?: number
  /** MD5 of the bytes that were read or copied. */
  digest?: string
  label?: string
  tags?: string
  retention?: number
  hold?: boolean
  storageClass?: string
  /** The newest first. A delete marker has no ETag. */
  versions?: { versionId: string; etag?: string; size?: number; storageClass?: string }[]
}

export interface Entry {
  client: string
  operation: Operation
  beganMs: number
  /** Infinity if nothing was told. */
  endedMs: number
  /** null: no answer, or a failure of the server. The operation may take place at any later time, or never. */
  told: Told | null
}

/** A lifecycle rule expires current and noncurrent versions with these tags after one day. */
export const EXPIRING = 'expire=yes'

/** Another rule moves current and noncurrent versions to this class at once, if they have the prefix and any bytes. */
export const COOLING = { prefix: 'cool/', storageClass: 'STANDARD_IA' }
