/** A replica gets the encryption, checksum and storage class of its object. A store that refuses one gets it without. */
import { S3Failure } from '../../s3/client.ts'
import type { OutgoingReplica } from './contract.ts'

type Header = readonly [name: string, value: string]

const CLASS = 'x-amz-storage-class'
const CHECKSUM = 'x-amz-checksum-'
const ENCRYPTION = 'x-amz-server-side-encryption'
/** A policy that allows only some classes answers with 403. */
const REFUSALS = new Set([400, 403, 501])
/** These errors have status 400, but say nothing of the headers. */
const TRANSIENT = new Set([
  'BadDigest',
  'IncompleteBody',
  'RequestTimeout',
  'ThrottlingException',
  'KMS.ThrottlingException',
])
/** For how long a header that a store has refused is not tried again. */
const REMEMBERED_MS = 600_000

/**
 * Returns the most important header first. A key or a class in the rule wins. A composite checksum depends on the parts,
 * which the replica does not have.
 */
export function optionalHeadersOf({ object, rule }: OutgoingReplica, isInParts: boolean): Header[] {
  const { storageClass, checksum, encryption } = object
  const headers: Header[] = []
  if (rule.kmsKey === undefined && encryption.kind !== 'none')
    headers.push([ENCRYPTION, encryption.kind === 'kms' ? 'aws:kms' : 'AES256'])
  if (!isInParts && checksum?.type === 'FULL_OBJECT') headers.push([CHECKSUM + checksum.algorithm, checksum.value])
  if (rule.storageClass === undefined && storageClass !== 'STANDARD') headers.push([CLASS, storageClass])
  return headers
}

/** Remembers what one store refuses. */
export class OptionalHeaders {
  readonly #refusedMs = new Map<string, number>()
  readonly #reportedMs = new Map<string, number>()
  readonly #report: (header: string) => void

  /** @param report hears that a replica was stored without this header, at most once in REMEMBERED_MS */
  constructor(report: (header: string) => void) {
    this.#report = report
  }

  /** Calls `put` with all headers, and after each refusal with fewer. @throws the last error of `put` */
  async send(wanted: readonly Header[], put: (headers: Record<string, string>) => Promise<void>): Promise<void> {
    const all = wanted.filter((one) => !isRecent(this.#refusedMs, one))
    // A policy may concern only this key, so its refusal is not remembered.
    let isByPolicy = false
    for (const headers of choicesOf(all)) {
      try {
        await put(Object.fromEntries(headers))
      } catch (error) {
        if (headers.length === 0 || !isRefusal(error)) throw error
        isByPolicy ||= error.status === 403
        continue
      }
      for (const refused of all.filter((one) => !headers.includes(one))) {
        if (!isByPolicy) this.#refusedMs.set(kindOf(refused), performance.now())
        if (isRecent(this.#reportedMs, refused)) continue
        this.#reportedMs.set(kindOf(refused), performance.now())
        this.#report(refused[0])
      }
      return
    }
  }
}

/** All subsets of the headers. The first header is given up last. */
function choicesOf([first, ...others]: readonly Header[]): Header[][] {
  if (first === undefined) return [[]]
  const rest = choicesOf(others)
  return [...rest.map((headers) => [first, ...headers]), ...rest]
}

const isRecent = (times: ReadonlyMap<string, number>, header: Header): boolean =>
  performance.now() - (times.get(kindOf(header)) ?? -Infinity) <= REMEMBERED_MS

const kindOf = ([name, value]: Header): string => (name.startsWith(CHECKSUM) ? name : value)

const isRefusal = (error: unknown): error is S3Failure =>
  error instanceof S3Failure && REFUSALS.has(error.status) && !TRANSIENT.has(error.code)
