/** Buckets whose configurations have megabytes do not come with the answers for other buckets. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTenant } from '../../../src/main/admin/tenants.ts'
import { mayNotify } from '../../../src/shared/s3/notification-target.ts'
import { directoryRig } from './rig.ts'

const rules = (prefix: string): string =>
  JSON.stringify(
    Array.from({ length: 1000 }, (_, i) => ({ id: String(i), enabled: true, filter: { prefix: prefix.repeat(100) } })),
  )

test('large configurations are loaded after small ones, and only once while they do not change', async (t) => {
  const rig = await directoryRig(t)
  const directory = await rig.open()
  const create = (name: string, configuration: object) =>
    directory.createBucket({ name, tenantId: rig.tenant, region: 'local', configuration })
  const names = Array.from({ length: 5 }, (_, i) => `large${i}`)
  for (const name of names) await create(name, { lifecycle: rules('a'), requestPayment: 'Requester' })
  await create('small', {})
  const order: string[] = []
  const reader = await rig.open()
  const found = await Promise.all(
    [...names, 'small'].map((name) => reader.bucket(name).finally(() => order.push(name))),
  )
  assert.ok(order.indexOf('small') < order.indexOf('large2'), order.join())
  const { id, configuration } = found[0]!
  assert.deepEqual([configuration.lifecycle!.length, configuration.requestPayment], [1000, 'Requester'])

  assert.equal((await reader.bucketWithId(id))!.configuration, configuration)
  await directory.configureBucket(id, 'lifecycle', rules('b'))
  assert.match((await reader.bucketWithId(id))!.configuration.lifecycle![0]!.filter.prefix!, /^b+$/)
  await directory.configureBucket(id, 'requestPayment', null)
  assert.equal((await reader.bucketWithId(id))!.configuration.requestPayment, undefined)
  assert.deepEqual(
    (await reader.configuredBuckets('local', 'lifecycle')).map(({ name }) => name),
    names,
  )
})

test('where there is only one tenant, it may use the notification targets, whatever its name is', async (t) => {
  const rig = await directoryRig(t)
  await rig.admin((client) => client.query(`UPDATE tenants SET name = 'shop'`))
  const directory = await rig.open()
  const { id } = await directory.createBucket({ name: 'events', tenantId: rig.tenant, region: 'local' })
  const mayUse = async (): Promise<boolean> =>
    mayNotify({ name: 'orders', kind: 'webhook', url: '' }, (await directory.bucketWithId(id))!)
  assert.equal(await mayUse(), true)
  await rig.admin((client) => createTenant(client, 'other'))
  assert.equal(await mayUse(), false)
})
