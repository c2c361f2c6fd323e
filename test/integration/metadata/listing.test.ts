import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import fc from 'fast-check'
import type { ListEntry } from '../../../src/main/metadata/contract.ts'
import { compareKeys, successor } from '../../../src/main/metadata/objects/keys.ts'
import { newUploadId, type BucketId } from '../../../src/shared/ids.ts'
import { MAX_SEARCHED_KEYS } from '../../../src/shared/limits.ts'
import { inlineRecord, startMetadata, uploadRecord, type TestMetadata } from '../../support/metadata.ts'

let t: TestMetadata
before(async () => (t = await startMetadata()))
after(() => t.stop())

/**
 * Letters that meet every border: NUL's neighbour, the delimiter and its neighbours, UTF-8 lengths, surrogates, the
 * last.
 */
const letters = [
  '\u0001',
  ' ',
  '.',
  '/',
  '0',
  'a',
  'b',
  '\u007f',
  '\u0080',
  'é',
  '\u07ff',
  '\u0800',
  '\ud7ff',
  '\ue000',
  '\uffff',
  '\u{10000}',
  '\u{1F600}',
  '\u{10ffff}',
]
const text = (minLength: number, maxLength: number) =>
  fc.array(fc.constantFrom(...letters), { minLength, maxLength }).map((parts) => parts.join(''))
const key = fc.oneof(
  text(1, 6),
  fc.array(fc.constantFrom('a', 'b', '/', 'ab', '//'), { minLength: 1, maxLength: 6 }).map((parts) => parts.join('')),
)
const delimiter = fc.oneof(fc.constant('/'), fc.constant(''), fc.constant('ab'), text(1, 2))

/** What a listing is, said plainly. */
function modelOf(
  keys: string[],
  { prefix, delimiter, after, limit }: { prefix: string; delimiter: string; after: string; limit: number },
) {
  const entries = new Set<string>()
  for (const key of keys) {
    if (!key.startsWith(prefix)) continue
    const at = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length)
    entries.add(at < 0 ? `o${key}` : `p${key.slice(0, at + delimiter.length)}`)
  }
  const all = [...entries]
    .filter((entry) => after === '' || compareKeys(entry.slice(1), after) > 0)
    .sort((a, b) => compareKeys(a.slice(1), b.slice(1)))
  return { entries: all.slice(0, limit), truncated: limit > 0 && all.length > limit }
}

const nameOf = (entry: ListEntry): string => (entry.kind === 'object' ? `o${entry.key}` : `p${entry.prefix}`)

async function fill(keys: string[]): Promise<BucketId> {
  const bucket = await t.bucket()
  await Promise.all(keys.map((each) => t.metadata.objects.put(inlineRecord(bucket, each), {}, [])))
  return bucket
}

test('successor: the least text above every text with a prefix', () => {
  assert.equal(successor('a'), 'b')
  assert.equal(successor('a\u{10ffff}'), 'b')
  assert.equal(successor('\u{10ffff}'), null)
  assert.equal(successor(''), null)
  assert.equal(successor('\ud7ff'), '\ue000')
  assert.equal(successor('\uffff'), '\u{10000}')
  fc.assert(
    fc.property(text(1, 4), text(0, 4), text(1, 4), (prefix, rest, other) => {
      const above = successor(prefix)
      if (above === null) return
      assert.ok(compareKeys(prefix + rest, above) < 0)
      if (!other.startsWith(prefix) && compareKeys(other, prefix) > 0) assert.ok(compareKeys(other, above) >= 0)
    }),
  )
})

test('a listing is what the model says, page by page', async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.uniqueArray(key, { minLength: 0, maxLength: 60 }),
      fc.array(
        fc.record({
          prefix: fc.oneof(fc.constant(''), text(0, 2), fc.constantFrom('a', 'a/', '/')),
          delimiter,
          after: fc.oneof(fc.constant(''), key, text(0, 3)),
          limit: fc.integer({ min: 0, max: 8 }),
        }),
        { minLength: 12, maxLength: 12 },
      ),
      async (keys, questions) => {
        const bucket = await fill(keys)
        await Promise.all(
          questions.map(async (question) => {
            const page = await t.metadata.objects.list({ bucketId: bucket, ...question })
            assert.deepEqual(
              { entries: page.entries.map(nameOf), truncated: page.truncated },
              modelOf(keys, question),
              JSON.stringify(question),
            )
            // Going on after the last entry of each page gives all of it.
            const limit = question.limit + 1
            const all: string[] = []
            for (let after = question.after; ;) {
              const next = await t.metadata.objects.list({ bucketId: bucket, ...question, after, limit })
              all.push(...next.entries.map(nameOf))
              if (!next.truncated) break
              after = all.at(-1)!.slice(1)
            }
            assert.deepEqual(all, modelOf(keys, { ...question, limit: Infinity }).entries)
          }),
        )
      },
    ),
    { numRuns: 40 },
  )
})

test('long listings: flat pages, many prefixes, and both by turns', async () => {
  const keys = [
    ...Array.from({ length: 700 }, (_, i) => `flat${String(i).padStart(4, '0')}`),
    ...Array.from({ length: 1500 }, (_, i) => `many/${String(i >> 1).padStart(4, '0')}/${i}`),
    ...Array.from({ length: 3000 }, (_, i) =>
      i % 100 === 0 ? `mixed/${String(i).padStart(5, '0')}` : `mixed/${String(i - (i % 100)).padStart(5, '0')}d/${i}`,
    ),
    ...Array.from({ length: 1200 }, (_, i) => `one/prefix/${i}`),
  ]
  const bucket = await fill(keys)
  for (const prefix of ['', 'flat', 'many/', 'mixed/', 'one/', 'm', 'zzz']) {
    for (const delimiter of ['/', '', '0']) {
      for (const limit of [1, 7, 1000]) {
        const page = await t.metadata.objects.list({ bucketId: bucket, prefix, delimiter, after: '', limit })
        assert.deepEqual(
          { entries: page.entries.map(nameOf), truncated: page.truncated },
          modelOf(keys, { prefix, delimiter, after: '', limit }),
          `${prefix} ${delimiter} ${limit}`,
        )
      }
    }
  }
})

test('odd questions', async () => {
  const bucket = await fill(['a', 'a/b', 'b'])
  const list = async (question: object) =>
    (
      await t.metadata.objects.list({ bucketId: bucket, prefix: '', delimiter: '', after: '', limit: 10, ...question })
    ).entries.map(nameOf)
  assert.deepEqual(await list({ prefix: 'a\0' }), [])
  assert.deepEqual(await list({ delimiter: '\0' }), ['oa', 'oa/b', 'ob'])
  assert.deepEqual(await list({ after: 'a\0b' }), ['oa/b', 'ob'])
  assert.deepEqual(await list({ after: 'a/', delimiter: '/' }), ['ob'])
  await assert.rejects(list({ prefix: '\ud800' }), { kind: 'InvalidArgument' })
})

test('running uploads are listed by key and age, folded and paged', async () => {
  const upload = (bucketId: BucketId, key: string, uploadId = newUploadId()) =>
    uploadRecord(bucketId, key, { uploadId })
  await fc.assert(
    fc.asyncProperty(
      fc.array(key, { maxLength: 25 }),
      fc.constantFrom('', 'a', 'a/'),
      fc.constantFrom('', '/', 'ab'),
      fc.integer({ min: 1, max: 6 }),
      async (keys, prefix, delimiter, limit) => {
        const bucket = await t.bucket()
        const uploads = keys.map((each, i) => upload(bucket, each, newUploadId(1_700_000_000_000 + i)))
        await Promise.all(uploads.map((each) => t.metadata.uploads.create(each)))
        const expected = new Set<string>()
        const sorted = uploads.toSorted((a, b) => compareKeys(a.key, b.key) || compareKeys(a.uploadId, b.uploadId))
        for (const each of sorted) {
          if (!each.key.startsWith(prefix)) continue
          const at = delimiter === '' ? -1 : each.key.indexOf(delimiter, prefix.length)
          expected.add(at < 0 ? `u${each.key} ${each.uploadId}` : `p${each.key.slice(0, at + delimiter.length)}`)
        }
        const found: string[] = []
        for (let keyAfter = '', uploadIdAfter = ''; ;) {
          const page = await t.metadata.uploads.list({
            bucketId: bucket,
            prefix,
            delimiter,
            keyAfter,
            uploadIdAfter,
            limit,
          })
          assert.ok(page.uploads.length + page.prefixes.length <= limit)
          found.push(
            ...page.uploads.map((each) => `u${each.key} ${each.uploadId}`),
            ...page.prefixes.map((each) => `p${each}`),
          )
          if (!page.truncated) break
          const lastUpload = page.uploads.at(-1)
          const lastPrefix = page.prefixes.at(-1)
          if (lastUpload !== undefined && (lastPrefix === undefined || compareKeys(lastUpload.key, lastPrefix) > 0)) {
            keyAfter = lastUpload.key
            uploadIdAfter = lastUpload.uploadId
          } else {
            keyAfter = lastPrefix!
            uploadIdAfter = ''
          }
        }
        assert.deepEqual(found.toSorted(), [...expected].toSorted())
      },
    ),
    { numRuns: 25 },
  )
})

test('a search by tags looks through a limited number of keys for each page, and misses no object', async () => {
  const bucket = await t.bucket()
  const nameOfNumber = (i: number): string => `k${String(i).padStart(6, '0')}`
  const tagged = [7, 5000, MAX_SEARCHED_KEYS + 7]
  await Promise.all(
    Array.from({ length: MAX_SEARCHED_KEYS + 20 }, (_, i) =>
      t.metadata.objects.put(
        inlineRecord(bucket, nameOfNumber(i), 'x', {
          tags: tagged.includes(i) ? { kind: 'note', by: 'ann' } : i % 2 === 0 ? { kind: 'photo' } : {},
        }),
        {},
        [],
      ),
    ),
  )
  const search = async (after: string, limit: number, tags: Record<string, string> = { kind: 'note' }) => {
    const { entries, ...rest } = await t.metadata.objects.list({
      bucketId: bucket,
      prefix: 'k',
      delimiter: '',
      after,
      limit,
      tags,
    })
    return { found: entries.map(nameOf), ...rest }
  }
  const last = nameOfNumber(MAX_SEARCHED_KEYS - 1)
  assert.deepEqual(await search('', 1000), {
    found: [7, 5000].map((i) => `o${nameOfNumber(i)}`),
    truncated: true,
    searched: { keys: MAX_SEARCHED_KEYS, last },
  })
  assert.deepEqual(await search(last, 1000), {
    found: [`o${nameOfNumber(MAX_SEARCHED_KEYS + 7)}`],
    truncated: false,
    searched: { keys: 20, last: nameOfNumber(MAX_SEARCHED_KEYS + 19) },
  })
  assert.deepEqual(await search('', 1), {
    found: [`o${nameOfNumber(7)}`],
    truncated: true,
    searched: { keys: 8, last: nameOfNumber(7) },
  })
  assert.deepEqual((await search('', 1000, { kind: 'note', by: 'bob' })).found, [])
})

test('objects between long runs of small folders keep their sizes, wherever a chunk ends', async () => {
  const name = (number: number) => `p/${String(number).padStart(3, '0')}`
  const folders = Array.from({ length: 400 }, (_, i) => [`${name(i)}/a`, `${name(i)}/b`]).flat()
  const keys = [...folders, ...[40, 300, 301, 400].map(name)]
  const bucketId = await fill(keys)
  const { size } = inlineRecord(bucketId, name(0))
  for (const first of [0, 6, 7, 8, 41, 139, 267, 302, 367])
    for (const limit of [3, 100, 1000]) {
      const question = { prefix: 'p/', delimiter: '/', after: `${name(first)}/`, limit }
      const { entries, truncated } = await t.metadata.objects.list({ bucketId, ...question })
      assert.deepEqual({ entries: entries.map(nameOf), truncated }, modelOf(keys, question), JSON.stringify(question))
      for (const entry of entries) if (entry.kind === 'object') assert.equal(entry.size, size)
    }
})
