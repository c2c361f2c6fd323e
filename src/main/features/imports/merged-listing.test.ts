/**
 * Pages of a bucket while the list of its old store is still being read: together they are the merged list, whatever
 * the size of a page.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { BucketId } from '../../../shared/ids.ts'
import type { ListEntry, ListPage, ListRequest } from '../../metadata/contract.ts'
import type { ImportSource } from './contract.ts'
import { mergedListing } from './merged-listing.ts'

type Asked = Omit<ListRequest, 'bucketId'>

const nameOf = (entry: ListEntry): string => (entry.kind === 'object' ? entry.key : entry.prefix)

/**
 * Lists keys as S3 does.
 * @param skips whether a marker that is a common prefix skips all that it covers, as it does here
 */
function listing(keys: readonly string[], { prefix, delimiter, after, limit }: Asked, skips: boolean): ListPage {
  const names = new Map<string, ListEntry>()
  for (const key of keys.toSorted((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)))) {
    if (!key.startsWith(prefix) || Buffer.compare(Buffer.from(key), Buffer.from(after)) <= 0) continue
    const at = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length)
    const folded = key.slice(0, at + delimiter.length)
    if (at >= 0 && skips && after.startsWith(folded)) continue
    names.set(
      at < 0 ? key : folded,
      at < 0
        ? { kind: 'object', key, size: 1, etag: '', modifiedMs: 0, storageClass: 'STANDARD', checksum: null }
        : { kind: 'prefix', prefix: folded },
    )
  }
  const entries = [...names.values()]
  return { entries: entries.slice(0, limit), truncated: entries.length > limit }
}

const HERE = ['a/1', 'b', 'new', 'z/9', 'é']
const THERE = [
  'a-b',
  'a/1',
  'a/2',
  'a/3',
  'b',
  'c/1',
  'c/2',
  'deleted',
  'deleted too',
  'gone/1',
  'p',
  'q',
  'z/1',
  'ö',
  '\u{1f600}',
]
const SETTLED = ['a/1', 'b', 'deleted', 'deleted too', 'gone/1']

test('all pages together are the merged list', async () => {
  const imports = {
    list: () => Promise.resolve({ entries: [], truncated: false, complete: false }),
    known: (_: BucketId, keys: readonly string[]) =>
      Promise.resolve(new Set(keys.filter((key) => SETTLED.includes(key)))),
  }
  const source = {
    list: (request: Asked) => Promise.resolve(listing(THERE, request, false)),
  } as unknown as ImportSource
  const present = [...new Set([...HERE, ...THERE.filter((key) => !SETTLED.includes(key))])]
  for (const [prefix, delimiter] of [
    ['', ''],
    ['', '/'],
    ['a', '/'],
    ['a/', ''],
    ['z/', '/'],
    ['', 'e'],
  ] as const) {
    // The old store lists a folder even if all of its objects were deleted here.
    const wanted = listing(
      delimiter === '/' && prefix === ''
        ? [...present, 'gone/1']
        : delimiter === 'e'
          ? [...present, 'deleted', 'gone/1']
          : present,
      { prefix, delimiter, after: '', limit: 100 },
      true,
    ).entries.map(nameOf)
    for (const limit of [1, 2, 3, 7, 100]) {
      const found: string[] = []
      for (let after = '', more = true; more;) {
        const request = { bucketId: 1 as BucketId, prefix, delimiter, after, limit }
        const page = await mergedListing(
          { imports },
          () => source,
          request,
          () => Promise.resolve(listing(HERE, request, true)),
        )
        found.push(...page.entries.map(nameOf))
        assert.ok(found.length <= wanted.length, `${found.join()} instead of ${wanted.join()}`)
        after = found.at(-1) ?? ''
        more = page.truncated
      }
      assert.deepEqual(found, wanted, `prefix ${prefix}, delimiter ${delimiter}, limit ${limit}`)
    }
  }
})

test('a search by tags does not find the objects of the old store, whose tags nobody knows yet', async () => {
  const imports = {
    list: () => Promise.resolve({ entries: [], truncated: false, complete: false }),
    known: () => Promise.resolve(new Set<string>()),
  }
  const source = {
    list: (request: Asked) => Promise.resolve(listing(THERE, request, false)),
  } as unknown as ImportSource
  const request = { bucketId: 1 as BucketId, prefix: '', delimiter: '', after: '', limit: 100, tags: { kind: 'plan' } }
  const here: ListPage = { ...listing(['b'], request, true), searched: { keys: 5, last: 'é' } }
  assert.deepEqual(
    await mergedListing(
      { imports },
      () => source,
      request,
      () => Promise.resolve(here),
    ),
    here,
  )
})
