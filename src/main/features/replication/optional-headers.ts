/** A replica gets the storage class and the checksum of its object. A store that refuses them gets it without. */
import { S3Failure } from '../../s3/client.ts'
import type { OutgoingReplica } from './contract.ts'

type Header = readonly [name: string, value: string]

const CLASS = 'x-amz-storage-class'
/** A policy that allows only some classes answers with 403. */
const REFUSALS = new Set([400, 403, 501])
/** These errors have status 400, but say nothing of the headers. */
const TRANSIENT = new Set(['BadDigest', 'IncompleteBody', 'RequestTimeout'])
/** For how long a header that a store has refused is not tried again. */
const REMEMBERED_MS = 600_000

/** A class in the rule wins. A composite checksum depends on the parts, which the replica does not have. */
export function optionalHeadersOf({ object, rule }: OutgoingReplica, isInParts: boolean): Header[] {
  const { storageClass, checksum } = object
  const headers: Header[] = []
  if (rule.storageClass === undefined && storageClass !== 'STANDARD') headers.push([CLASS, storageClass])
  if (!isInParts && checksum?.type === 'FULL_OBJECT')
    headers.push([`x-amz-checksum-${checksum.algorithm}`, checksum.value])
  return headers
}

/** Remembers what one store refuses. */
export class OptionalHeaders {
  readonly #refusedMs = new Map<string, number>()

  /** Calls `put` with all headers, and after each refusal with fewer. @throws the last error of `put` */
  async send(wanted: readonly Header[], put: (headers: Record<string, string>) => Promise<void>): Promise<void> {
    const all = wanted.filter(
      (one) => performance.now() - (this.#refusedMs.get(kindOf(one)) ?? -Infinity) > REMEMBERED_MS,
    )
    const choices = [all, ...(all.length > 1 ? all.toReversed().map((one) => [one]) : []), []]
    // A policy may concern only this key, so its refusal is not remembered.
    let isByPolicy = false
    for (const headers of choices) {
      try {
        await put(Object.fromEntries(headers))
      } catch (error) {
        if (headers.length === 0 || !isRefusal(error)) throw error
        isByPolicy ||= error.status === 403
        continue
      }
      if (isByPolicy) return
      for (const one of all) if (!headers.includes(one)) this.#refusedMs.set(kindOf(one), performance.now())
      return
    }
  }
}

const kindOf = ([name, value]: Header): string => (name === CLASS ? value : name)

const isRefusal = (error: unknown): error is S3Failure =>
  error instanceof S3Failure && REFUSALS.has(error.status) && !TRANSIENT.has(error.code)
