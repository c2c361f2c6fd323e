/**
 * What is set on buckets, in a real global database: checks when it is written, and what becomes of documents that were
 * there before.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { accountOf, withPublicAccess } from '../../../src/main/access/index.ts'
import { createTenant, deleteTenant } from '../../../src/main/admin/tenants.ts'
import { selectBucket } from '../../../src/main/directory/buckets.ts'
import { withClient } from '../../../src/main/postgres/connection.ts'
import { migrate, MIGRATIONS } from '../../../src/main/postgres/migrate.ts'
import { initializedFolder, until } from '../postgres/rig.ts'
import { directoryRig } from './rig.ts'

const policy = (bucket: string, Principal: unknown): string =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Principal, Action: 's3:GetObject', Resource: `arn:aws:s3:::${bucket}/*` }],
  })

test('public access and default encryption of earlier versions are carried over', async (t) => {
  const database = (await (await initializedFolder(t)).start()).clientConfig('anvil_global')
  await migrate(database, MIGRATIONS.global, undefined, 2)
  await withClient(database, async (client) => {
    await client.query("INSERT INTO regions (name) VALUES ('local')")
    await client.query("INSERT INTO tenants (name) VALUES ('default')")
    await client.query(
      `INSERT INTO buckets (name, tenant_id, region, public_access, default_encryption)
       VALUES ('plain', 1, 'local', false, false), ('both', 1, 'local', true, true)`,
    )
  })
  await migrate(database, MIGRATIONS.global)
  await withClient(database, async (client) => {
    assert.deepEqual((await selectBucket(client, 'plain'))?.configuration, {})
    const { configuration } = (await selectBucket(client, 'both'))!
    assert.deepEqual(configuration.encryption, { algorithm: 'AES256' })
    assert.equal(configuration.policy?.document, withPublicAccess(null, 'both', true))
  })
})

test('a policy names tenants and apps that exist, and nobody else', async (t) => {
  const rig = await directoryRig(t)
  const directory = await rig.open()
  const { id } = await directory.createBucket({ name: 'docs', tenantId: rig.tenant, region: 'local' })
  const neighbour = accountOf((await rig.admin((client) => createTenant(client, 'neighbour'))).id)
  const own = accountOf(rig.tenant)
  const put = (principal: string) => directory.configureBucket(id, 'policy', policy('docs', { AWS: principal }))
  for (const name of [`arn:aws:iam::${own}:user/first`, own, neighbour, `arn:aws:iam::${neighbour}:root`])
    await put(name)
  for (const name of [
    `arn:aws:iam::${neighbour}:user/first`,
    `arn:aws:iam::${own}:role/first`,
    '999999999999',
    `arn:aws:iam::${own}:user/nobody`,
  ]) {
    await assert.rejects(put(name), {
      kind: 'InvalidConfiguration',
      details: { code: 'MalformedPolicy' },
      message: `Invalid principal in policy: ${name}`,
    })
  }
  assert.deepEqual(
    (await directory.bucket('docs'))?.configuration.policy?.principals,
    [`arn:aws:iam::${neighbour}:root`],
    'what was refused changed nothing',
  )
  await rig.admin((client) => deleteTenant(client, 'neighbour'))
  await directory.configureBucket(
    id,
    'policy',
    withPublicAccess(policy('docs', { AWS: `arn:aws:iam::${neighbour}:root` }), 'docs', true),
  )
})

test('another node hears of a change, and a public policy is refused where the block says so', async (t) => {
  const rig = await directoryRig(t)
  const [one, two] = [await rig.open(), await rig.open()]
  const { id } = await one.createBucket({ name: 'docs', tenantId: rig.tenant, region: 'local' })
  assert.deepEqual((await two.bucket('docs'))?.configuration, {})
  await one.configureBucket(
    id,
    'publicAccessBlock',
    JSON.stringify({
      blockPublicAcls: false,
      ignorePublicAcls: false,
      blockPublicPolicy: true,
      restrictPublicBuckets: false,
    }),
  )
  // the second node has not looked again yet
  await assert.rejects(two.configureBucket(id, 'policy', policy('docs', '*')), { kind: 'AccessDenied' })
  await until(
    'the block',
    async () => (await two.bucket('docs'))?.configuration.publicAccessBlock?.blockPublicPolicy === true,
    2000,
  )
  await one.configureBucket(id, 'publicAccessBlock', null)
  await until('no block', async () => (await two.bucket('docs'))?.configuration.publicAccessBlock === undefined, 2000)
  await two.configureBucket(id, 'policy', policy('docs', '*'))
  await one.removeBucket(id)
  assert.deepEqual(await rig.state.query('SELECT FROM bucket_configurations', 'anvil_global'), [])
})

test('a bucket with a configuration that this version cannot read is not served', async (t) => {
  const rig = await directoryRig(t)
  const directory = await rig.open()
  const { id } = await directory.createBucket({ name: 'newer', tenantId: rig.tenant, region: 'local' })
  await rig.admin((client) =>
    client.query("INSERT INTO bucket_configurations (bucket_id, kind, document) VALUES ($1, 'invented', '{}')", [id]),
  )
  await assert.rejects(directory.bucket('newer'), {
    kind: 'Internal',
    message: /cannot read the configuration invented of bucket newer/,
  })
})
