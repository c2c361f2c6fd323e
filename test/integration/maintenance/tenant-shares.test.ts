/** Background work over real metadata: one tenant's huge or failing work does not stop that of another. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { after, before, test } from 'node:test'
import type { Bucket } from '../../../src/main/directory/contract.ts'
import type { BackgroundTask, Progress } from '../../../src/main/tasks/background.ts'
import { bucketImports } from '../../../src/main/features/imports/task.ts'
import { lifecycle } from '../../../src/main/features/lifecycle/task.ts'
import { inventories } from '../../../src/main/features/inventories/task.ts'
import { delivery } from '../../../src/main/features/notifications/task.ts'
import { waitingNotifications } from '../../../src/main/features/notifications/waiting.ts'
import type { ImportSource } from '../../../src/main/features/imports/contract.ts'
import type { NodeId, TenantId } from '../../../src/shared/ids.ts'
import type { InventoryConfiguration } from '../../../src/shared/s3/inventory.ts'
import { DAY_MS, type LifecycleRule } from '../../../src/shared/s3/lifecycle.ts'
import { inlineRecord, metadataWith, silent, startMetadata, type TestMetadata } from '../../support/metadata.ts'
import { directoryOf } from './listed-buckets.ts'

let t: TestMetadata
before(async () => (t = await startMetadata()))
after(() => t.stop())

const [GREEDY, MODEST] = [1, 2]
const common = { region: 'local', dayMs: DAY_MS, logger: silent }

async function bucketOf(
  tenant: number,
  configuration: Bucket['configuration'],
  objects = 0,
  listener?: string,
): Promise<Bucket> {
  const id = await t.bucket()
  if (listener !== undefined) await t.metadata.events.listen(id, listener)
  await Promise.all(
    Array.from({ length: objects }, (_, i) => t.metadata.objects.put(inlineRecord(id, `key${i}`), {}, [])),
  )
  return {
    id,
    name: `bucket${id}`,
    tenantId: tenant as TenantId,
    tenant: { name: `tenant${tenant}`, isOnly: false },
    region: 'local',
    regionEndpoint: '',
    createdMs: 0,
    kmsKeys: [],
    configuration,
  }
}

async function untilIdle(task: BackgroundTask): Promise<Progress['counters']> {
  const progress: Progress = { now: '', counters: {} }
  while (await task.round(progress, new AbortController().signal));
  return progress.counters
}

const unexpected = (): never => assert.fail('an empty store has nothing to copy')

const EXPIRE: LifecycleRule[] = [{ id: 'all', enabled: true, filter: {}, expiration: { dateMs: 0 } }]

test('lifecycle rules: many buckets give a tenant no more turns, and rules that fail stop nobody', async () => {
  const many = await Promise.all(Array.from({ length: 60 }, () => bucketOf(GREEDY, { lifecycle: EXPIRE }, 1)))
  const broken = await bucketOf(3, { lifecycle: EXPIRE }, 1)
  const modest = await bucketOf(MODEST, { lifecycle: EXPIRE }, 1)
  const order: number[] = []
  const metadata = metadataWith(t.metadata, {
    lifecycle: {
      objects(id, ...rest) {
        order.push(id)
        return id === broken.id
          ? Promise.reject(new Error('statement timeout'))
          : t.metadata.lifecycle.objects(id, ...rest)
      },
    },
  })
  const counters = await untilIdle(
    lifecycle({
      ...common,
      metadata,
      store: { knownClasses: () => [] },
      directory: directoryOf(() => [...many, broken, modest]),
    }),
  )
  assert.deepEqual(counters, { failed: 1, objects: many.length + 1 })
  assert.ok(order.indexOf(modest.id) < 3, order.join())
})

test('lifecycle rules: with a thousand filters for tags, a page has few rows', async () => {
  const { id } = await bucketOf(GREEDY, {}, 100)
  const wanted = Array.from({ length: 1000 }, (_, i) => ({ filter: { tags: { n: String(i) } }, beforeMs: Date.now() }))
  assert.notEqual((await t.metadata.lifecycle.objects(id, wanted, '', 10_000)).next, null)
  assert.equal((await t.metadata.lifecycle.objects(id, wanted.slice(0, 1), '', 10_000)).next, null)
})

const inventoryInto = (target: InventoryConfiguration['target'], id = 'all'): InventoryConfiguration => ({
  id,
  enabled: true,
  target,
  format: 'CSV',
  frequency: 'Daily',
  versions: 'Current',
  fields: [],
})

/** Runs the task until it is idle. @returns the keys that it has written, with their buckets */
async function inventoriesOf(
  buckets: readonly Bucket[],
): Promise<{ written: string[]; counters: Progress['counters'] }> {
  const written: string[] = []
  const counters = await untilIdle(
    inventories({
      ...common,
      metadata: t.metadata,
      directory: directoryOf(() => buckets),
      pageRows: 2,
      fileRows: 2,
      store: {
        async writeObject({ bucket, key, encryption }) {
          if (encryption !== undefined) throw new Error('no such key')
          written.push(`${bucket.name}/${key}`)
          return { versionId: null, etag: '', size: 0, tags: {}, checksum: null, encryption: { kind: 'none' } }
        },
        of: () => ({ deleteObject: async () => ({ existed: true }) }),
      },
    }),
  )
  return { written, counters }
}

test('inventories: a small one does not wait for a huge one, nor for one that fails', async () => {
  const [theirs, mine] = [await bucketOf(GREEDY, {}), await bucketOf(MODEST, {})]
  const failing = {
    ...inventoryInto({ bucket: theirs.name }, 'failing'),
    encryption: { kind: 'kms' as const, key: 'none' },
  }
  const huge = await bucketOf(GREEDY, { inventory: [failing, inventoryInto({ bucket: theirs.name })] }, 12)
  const small = await bucketOf(MODEST, { inventory: [inventoryInto({ bucket: mine.name })] }, 1)
  const { written, counters } = await inventoriesOf([theirs, mine, huge, small])
  assert.deepEqual(
    written.filter((key) => key.endsWith('manifest.json')).map((key) => key.split('/')[1]),
    [small.name, huge.name],
  )
  assert.deepEqual([counters['written'], counters['failed']], [2, 1])
})

test('notifications: neither a backlog nor refused events delay another tenant of the target', async () => {
  const rules = { notification: [{ id: 'all', arn: '', target: 'shared', events: ['s3:ObjectCreated:*'] }] }
  const buckets = [
    await bucketOf(GREEDY, rules, 1000, 'notify/shared'),
    await bucketOf(3, rules, 1, 'notify/shared'),
    await bucketOf(MODEST, rules, 1, 'notify/shared'),
  ]
  const sent: string[] = []
  const task = delivery({
    ...common,
    metadata: t.metadata,
    directory: directoryOf(() => buckets),
    holder: 'me',
    target: { name: 'shared', kind: 'webhook', url: '', tenants: ['*'] },
    sender: {
      send: ({ bucket }) =>
        bucket === buckets[1]!.name ? Promise.reject(new Error('refused')) : Promise.resolve(void sent.push(bucket)),
    },
  })
  for (let round = 0; round < 3; round++) await task.round({ now: '', counters: {} }, new AbortController().signal)
  assert.ok(sent.includes(buckets[2]!.name))
})

test('notifications: beyond the limit, only the tenant with more than its share loses some', async () => {
  const rules = { notification: [] }
  const modest = await bucketOf(MODEST, rules, 5, 'notify/dead')
  const greedy = await Promise.all(Array.from({ length: 10 }, () => bucketOf(GREEDY, rules, 3, 'notify/dead')))
  await untilIdle(
    waitingNotifications({
      ...common,
      metadata: t.metadata,
      directory: directoryOf(() => [modest, ...greedy]),
      targets: [],
      limit: 20,
    }),
  )
  assert.equal((await t.metadata.events.waiting(100)).get('notify/dead'), 20)
  assert.equal((await t.metadata.events.backlog(modest.id, 'notify/dead', 100)).events, 5)
})

test('imports: an old store that hangs delays no other import', async () => {
  const importing = (tenant: number): Promise<Bucket> =>
    bucketOf(tenant, {
      import: {
        id: randomUUID(),
        endpoint: '',
        region: '',
        bucket: '',
        accessKey: '',
        secretKey: { keyId: '', wrapped: '' },
        versions: false,
        rate: null,
      },
    })
  const [hanging, modest] = [await importing(GREEDY), await importing(MODEST)]
  let buckets = [hanging, modest]
  const modestEnded = Promise.withResolvers<void>()
  const sourceOf = ({ id }: Bucket): Pick<ImportSource, 'keys'> => ({
    async keys() {
      if (id === hanging.id) await modestEnded.promise
      return { keys: [], next: null }
    },
  })
  await untilIdle(
    bucketImports({
      ...common,
      metadata: t.metadata,
      journal: { note() {} },
      cluster: { self: 'node' as NodeId, nodes: () => ['node' as NodeId], processId: randomUUID() },
      importer: {
        sourceOf: (bucket) => sourceOf(bucket) as ImportSource,
        isThere: unexpected,
        settle: unexpected,
        markWrittenBack: unexpected,
        bring: unexpected,
      },
      directory: {
        ...directoryOf(() => buckets),
        async configureBucket(id) {
          buckets = buckets.filter((bucket) => bucket.id !== id)
          if (id === modest.id) modestEnded.resolve()
        },
      },
    }),
  )
  assert.deepEqual(buckets, [])
})
