/** Queues of replication whose destination or rule is gone. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { strayQueues, type StrayQueueOptions } from '../../../src/main/features/replication/stray-queues.ts'
import type { BucketId } from '../../../src/shared/ids.ts'
import { listenersLease } from '../../../src/shared/s3/replication.ts'
import { inlineRecord, startMetadata, type TestMetadata } from '../../support/metadata.ts'

let t: TestMetadata
before(async () => (t = await startMetadata()))
after(() => t.stop())

const DESTINATIONS = [
  { id: 'old', name: 'old', writeBack: true },
  { id: 'ruled', name: 'there' },
  { id: 'unruled', name: 'elsewhere' },
]
const KEPT = ['notify/a', 'replicate/ruled', 'write-back/old']
const STRAY = ['replicate/gone', 'replicate/unruled', 'write-back/gone']

test('a queue ends if no rule needs it, unless somebody is changing the rules', async () => {
  const { events, leases, objects } = t.metadata
  const [bucket, deleted] = [await t.bucket(), await t.bucket()]
  for (const listener of [...KEPT, ...STRAY]) for (const id of [bucket, deleted]) await events.listen(id, listener)
  await objects.put(inlineRecord(bucket, 'k'), {}, [])
  const configuration = { destinations: DESTINATIONS, replication: { rules: [{ destination: 'there' }] } }
  const directory = {
    bucketWithId: (id: BucketId) => Promise.resolve(id === bucket ? { configuration } : null),
  } as unknown as StrayQueueOptions['directory']
  const round = () =>
    strayQueues({ metadata: t.metadata, directory }).round({ now: '', counters: {} }, new AbortController().signal)
  const listeners = async (id: BucketId): Promise<string[]> => (await events.listeners(id)).toSorted()

  await leases.take(listenersLease(bucket), 'an operator', 60_000)
  await round()
  assert.deepEqual(await listeners(bucket), [...KEPT, ...STRAY].toSorted())
  await leases.release('an operator')
  await round()
  assert.deepEqual([await listeners(bucket), await listeners(deleted)], [KEPT, [...KEPT, ...STRAY].toSorted()])
  assert.deepEqual((await t.sql<[string]>('SELECT listener FROM events ORDER BY listener')).flat(), KEPT)
})
