import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { waitingNotifications } from '../../../src/main/features/notifications/waiting.ts'
import { inlineRecord, startMetadata, type TestMetadata } from '../../support/metadata.ts'
import { directoryOf } from './listed-buckets.ts'

let t: TestMetadata
before(async () => (t = await startMetadata()))
after(() => t.stop())

test('beyond the limit the oldest notifications of a target are given up, and it is said', async () => {
  const { events, objects } = t.metadata
  const buckets = [await t.bucket(), await t.bucket()] as const
  for (const bucket of buckets) for (const target of ['dead', 'other']) await events.listen(bucket, `notify/${target}`)
  await events.listen(buckets[0], 'replication')
  for (const key of ['1', '2', '3']) for (const bucket of buckets) await objects.put(inlineRecord(bucket, key), {}, [])
  await events.ignore(buckets[0], 'notify/other')
  const logged: string[] = []
  const progress = { now: '', counters: {} }
  const round = (limit: number) =>
    waitingNotifications({
      metadata: t.metadata,
      directory: directoryOf(() => []),
      region: '',
      targets: [],
      limit,
      logger: { warn: (_: object, text: string) => logged.push(text) },
    }).round(progress, new AbortController().signal)
  await round(6)
  assert.deepEqual([logged, progress.counters], [[], {}])
  await round(3)
  assert.match(logged.join('\n'), /^more than 3 notifications wait for the target dead: the 3 oldest were given up$/)
  assert.deepEqual(progress.counters, { 'given up for dead': 3 })
  assert.deepEqual(
    await events.waiting(100),
    new Map([
      ['notify/dead', 3],
      ['notify/other', 3],
      ['replication', 3],
    ]),
  )
  const left = await Promise.all(['a', 'b'].map((holder) => events.take('notify/dead', holder, 10, 60_000)))
  assert.deepEqual(left.flatMap((batch) => batch!.events.map(({ key }) => key)).sort(), ['2', '3', '3'])
})
