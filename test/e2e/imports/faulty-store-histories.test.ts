/**
 * Imports, write-back and replication against a store that behaves badly, while clients send random mixes of all
 * operations. Each history must be one that the model of S3 allows, and both stores must be equal at the end.
 */
// @set safety
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { inspect } from 'node:util'
import {
  DeleteObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  PutObjectTaggingCommand,
} from '@aws-sdk/client-s3'
import { ask } from '../../chaos/client.ts'
import { Random } from '../../chaos/random.ts'
import { violationOf } from '../../histories/check.ts'
import { bytesOf, type Content } from '../../histories/content.ts'
import type { Version } from '../../histories/model.ts'
import { LABEL, toldBy } from '../../histories/requests.ts'
import { Round, type RoundOptions, type Send } from '../../histories/round.ts'
import { md5 } from '../../support/bytes.ts'
import { NodeProcess } from '../../support/node-process.ts'
import { OddStore, refusal } from '../../support/servers/odd-store.ts'
import {
  beginImport,
  createVersioned,
  holdList,
  replicateAll,
  untilImported,
  untilSent,
} from '../../support/servers/other-stores.ts'
import { s3Path } from '../../support/sigv4.ts'

const SEED = Number(process.env['ANVIL_TEST_SEED'] ?? Date.now() % 1_000_000)
const ROUNDS = Array.from({ length: 40 }, (_, i) => i)
const LANES = 4
/** The node keeps running here, so a read without an answer is not worth a long wait. */
const READ_PATIENCE_MS = 30_000

let node: NodeProcess
before(async () => (node = await NodeProcess.started({ drives: 2 })))
after(() => node?.dispose())

/**
 * Until an object is copied, a list of versions shows only its current one (docs/install/migrate.md). A read by version
 * id copies it.
 */
const send: Send = async (what, call) => {
  if (what === 'listVersions')
    await ask(node, {
      method: 'HEAD',
      path: `${call.path}/${call.query!['prefix']}`,
      query: { versionId: '1'.repeat(32) },
    })
  return ask(node, call)
}

/**
 * After a failure, no further round begins, and the running ones end before this throws. They need the other store,
 * which stops with the test.
 */
async function play(
  options: (round: number) => Omit<RoundOptions, 'send' | 'random' | 'prefix' | 'dayMs'>,
): Promise<void> {
  const waiting = [...ROUNDS]
  const failures: string[] = []
  async function lane(): Promise<void> {
    while (failures.length === 0 && waiting.length > 0) {
      const number = waiting.pop()!
      const round = new Round({
        ...options(number),
        send,
        random: new Random(SEED * 1000 + number),
        prefix: `${number}/`,
        dayMs: null,
        readPatienceMs: READ_PATIENCE_MS,
      })
      const failure = await round.play().then(() => violationOf(round), inspect)
      if (failure !== null)
        failures.push(`round ${number}, which began with ${JSON.stringify(round.initial.keys)}: ${failure}`)
    }
  }
  await Promise.all(Array.from({ length: LANES }, lane))
  assert.ok(failures.length === 0, `ANVIL_TEST_SEED=${SEED}\n${failures.join('\n')}`)
}

/** Gives the keys of a round a past in the old store. */
function fill(old: OddStore, round: number): Record<string, Version[]> {
  const random = new Random(SEED + round)
  return Object.fromEntries(
    ['a', 'b', 'c'].map((name) => {
      const versions = Array.from({ length: random.between(0, old.hasVersions ? 3 : 1) }, (_, i): Version => {
        const content: Content | null =
          i > 0 && random.chance(0.4) ? null : [[random.between(1, 1e9), 0, random.between(1, 20_000)]]
        const [label, tags] = content === null ? ['', ''] : [`old${i}`, random.pick(['', 'n=old'])]
        const { id, etag } = old.put(`${round}/${name}`, content && bytesOf(content), {
          headers: { [LABEL]: label },
          tags,
        })
        return {
          id,
          content,
          etag: content === null ? '' : etag,
          label,
          tags,
          retention: 0,
          hold: false,
          storageClass: 'STANDARD',
          sinceMs: 0,
        }
      })
      return [name, versions.toReversed()]
    }),
  )
}

/** Now and then, the store fails a change. */
function failSometimes(store: OddStore): void {
  const random = new Random(SEED)
  store.intercept = ({ method }) =>
    (method === 'PUT' || method === 'DELETE') && random.chance(0.03) ? refusal(500, 'InternalError') : undefined
}

async function assertEqual(bucket: string, store: OddStore, { withTags }: { withTags: boolean }): Promise<void> {
  const here: Record<string, unknown[]> = {}
  for (const { Key: key = '' } of (await node.s3().send(new ListObjectsV2Command({ Bucket: bucket }))).Contents ?? []) {
    const { body, headers } = await ask(node, { method: 'GET', path: s3Path(bucket, key) })
    const { tags } = toldBy(await ask(node, { method: 'GET', path: s3Path(bucket, key), query: { tagging: '' } }), {
      kind: 'getTags',
      key,
    })!
    here[key] = [md5(body), headers[LABEL], withTags && tags]
  }
  const there = [...store.current()].map(([key, { body, headers, tags }]) => [
    key,
    [md5(body!), headers[LABEL], withTags && tags],
  ])
  assert.deepEqual(Object.fromEntries(there), here, `ANVIL_TEST_SEED=${SEED}`)
}

for (const kind of ['plain', 'versioned'] as const) {
  test(`an import with write-back into a ${kind} bucket`, async (t) => {
    const old = await OddStore.started({ hasVersions: kind === 'versioned' })
    t.after(() => old.stop())
    const keys = ROUNDS.map((round) => fill(old, round))
    await beginImport(node, kind, old, '--write-back', '--rate', '30kB/s')
    failSometimes(old)
    await play((round) => ({ kind, bucket: kind, keys: keys[round]! }))
    await node.anvil('admin', 'bucket', 'import', kind, '--rate', 'unlimited', '--no-wait')
    await untilImported(node, kind)
    await untilSent(node, kind)
    await assertEqual(kind, old, { withTags: true })
    const { code, stdout, stderr } = await node.anvil('admin', 'bucket', 'import-report', kind)
    assert.equal(code, 0, `${stdout}${stderr}ANVIL_TEST_SEED=${SEED}`)
  })
}

test('a change that was written back and then undone here does not count as a change in the old store', async (t) => {
  const old = await OddStore.started({ hasVersions: true })
  t.after(() => old.stop())
  const noncurrent = old.put('foreign', 'older').id
  for (const key of ['overwritten', 'deleted', 'foreign']) old.put(key, 'old')
  const release = holdList(old)
  const Bucket = 'undone'
  await beginImport(node, Bucket, old, '--write-back')
  await node.s3().send(new PutObjectTaggingCommand({ Bucket, Key: 'foreign', Tagging: { TagSet: [] } }))
  await node.s3().send(new DeleteObjectCommand({ Bucket, Key: 'foreign', VersionId: noncurrent }))
  const changes = {
    overwritten: await node.s3().send(new PutObjectCommand({ Bucket, Key: 'overwritten', Body: 'new' })),
    deleted: await node.s3().send(new DeleteObjectCommand({ Bucket, Key: 'deleted' })),
  }
  await untilSent(node, Bucket)
  const held = old.intercept
  old.intercept = (request) => (request.method === 'PUT' ? refusal(500, 'InternalError') : held(request))
  for (const [Key, { VersionId }] of Object.entries(changes))
    await node.s3().send(new DeleteObjectCommand({ Bucket, Key, VersionId }))
  old.put('foreign', 'from another client')
  release()
  await untilImported(node, Bucket)
  const { code, stdout } = await node.anvil('admin', 'bucket', 'import-report', Bucket)
  assert.deepEqual([code, stdout.match(/^\w+ +"\w+"/gm)], [1, ['changed  "foreign"']])
  old.intercept = held
  await untilSent(node, Bucket)
  for (const key of Object.keys(changes)) assert.equal(old.current().get(key)?.body?.toString(), 'old')
})

test('replication', async (t) => {
  const there = await OddStore.started({ hasVersions: true })
  t.after(() => there.stop())
  await createVersioned(node, 'replicated')
  await replicateAll(node, 'replicated', there)
  failSometimes(there)
  // Removed versions are not replicated, and changed tags only to another Anvil.
  await play(() => ({ kind: 'versioned', bucket: 'replicated', without: ['deleteVersion'] }))
  await untilSent(node, 'replicated')
  await assertEqual('replicated', there, { withTags: false })
})
