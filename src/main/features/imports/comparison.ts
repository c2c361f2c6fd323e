/**
 * The last step of an import. It compares each object of the old store with its copy in Anvil, and records each
 * difference for the operator.
 */
import { MAX_KEY_BYTES } from '../../../shared/limits.ts'
import type { Bucket } from '../../directory/contract.ts'
import type { ImportComparison, ImportDifference, ImportedKey, MetadataPart } from '../../metadata/contract.ts'
import { type Importer, OLDER_VERSION } from './contract.ts'

export interface ComparisonOptions {
  metadata: MetadataPart<{ imports: 'add' | 'compare' | 'reopen' | 'noteDifferences' }>
  importer: Pick<Importer, 'bring'>
}

/**
 * The progress report of an import names at most this many problem keys as examples. The complete list is stored
 * separately (`imports.differences`).
 */
export const EXAMPLES = 20

/**
 * The tolerance for comparing two modification times. A store may round the time of an object differently in its
 * listings and in its response headers.
 */
const ROUNDING_MS = 2000

/** Whether `key` is a valid object key in Anvil. Other stores may allow keys that Anvil cannot store. */
export const isKey = (key: string): boolean =>
  key !== '' && key.isWellFormed() && !key.includes('\0') && Buffer.byteLength(key) <= MAX_KEY_BYTES

export const impossibleKeys = (keys: readonly ImportedKey[]): ImportDifference[] =>
  keys
    .filter(({ key }) => !isKey(key))
    .map(({ key }) => ({
      key: key.replace(/^\0/, ''),
      kind: 'impossible',
      reason: `its key is longer than ${MAX_KEY_BYTES} bytes, or is no valid text`,
    }))

/**
 * Compares one page of the old store's listing with the bucket in Anvil.
 * @param before the counts of equal and different objects from the earlier pages
 * @returns the counts including this page. Returns null if the page has keys that must be copied first, because they
 * were added to the old store after the import had listed it.
 */
export async function comparePage(
  { metadata: { imports }, importer }: ComparisonOptions,
  bucket: Bucket,
  page: readonly ImportedKey[],
  before: ImportComparison,
): Promise<ImportComparison | null> {
  const { versioning, destinations = [] } = bucket.configuration
  const writesBack = destinations.some(({ writeBack }) => writeBack)
  const keys = page.filter(({ key }) => isKey(key))
  const known = await imports.compare(
    bucket.id,
    keys.map(({ key }) => key),
  )
  const added = keys.filter(
    ({ key }) =>
      known.get(key)!.state === 'pending' || (known.get(key)!.state === 'unknown' && known.get(key)!.here === null),
  )
  if (added.length > 0) {
    await imports.add(bucket.id, added)
    return null
  }
  const compared = { ...before }
  const differences = impossibleKeys(page)
  for (const { key, current } of keys) {
    // `givenUp` is set if the old store listed this key, but then said that it does not have the object. Try to copy
    // such a key once more, except in two cases:
    // - Only an older version was missing. A retry could bring back versions that clients have deleted in Anvil.
    // - The bucket has versioning and write-back. A retry could copy versions that Anvil itself sent to the old store.
    const reason = known.get(key)!.givenUp
    if (
      reason !== null &&
      !reason.includes(OLDER_VERSION) &&
      !(writesBack && versioning !== undefined) &&
      (await imports.reopen(bucket.id, key))
    ) {
      await importer.bring(bucket, key)
      known.set(key, (await imports.compare(bucket.id, [key])).get(key)!)
    }
    const { here, listed, isCopy, isWrittenBack, givenUp } = known.get(key)!
    // Detect an object that was overwritten in the old store after we copied it. Its ETag may be unchanged, so compare
    // the modification times. Our copy keeps the time from the old store, so both times come from the same clock.
    const isRewritten = isCopy && !writesBack && current !== null && current.modifiedMs > here!.modifiedMs + ROUNDING_MS
    if (givenUp !== null && (here === null || versioning !== undefined))
      differences.push({ key, kind: 'unreadable', reason: givenUp })
    else if (!isRewritten && here?.etag === current?.etag && here?.size === current?.size) compared.equal++
    // The objects differ. A client has changed the object in Anvil (`changedHere`) in these cases:
    // - The object in the old store is unchanged since the import listed it.
    // - Anvil's object is not a copy, and Anvil sends its changes to the old store (write-back). That store may have
    //   given the same object another ETag.
    // - Anvil has sent a change, which a client has undone. The copy is current again, and is still to be sent.
    else if ((!isRewritten && listed === (current?.etag ?? null)) || (writesBack && (!isCopy || isWrittenBack)))
      compared.changedHere++
    else {
      compared.changedThere++
      compared.examples = [...compared.examples, key].slice(0, EXAMPLES)
      differences.push({
        key,
        kind: 'changed',
        reason:
          'it has changed in the old store after it was copied, or the old store has sent another object than it lists',
      })
    }
  }
  await imports.noteDifferences(bucket.id, differences)
  const missing = (before.missing ?? 0) + differences.filter(({ kind }) => kind !== 'changed').length
  return missing === 0 ? compared : { ...compared, missing }
}
