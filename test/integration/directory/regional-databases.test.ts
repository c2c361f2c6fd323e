/** Which database of a region a bucket is in. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { wantBucketMove } from '../../../src/main/directory/bucket-moves.ts'
import type { NewBucket } from '../../../src/main/directory/contract.ts'
import { connectionOf, insertDatabase } from '../../../src/main/directory/regional-databases.ts'
import { KeyringError } from '../../../src/main/secrets/keyring.ts'
import { until } from '../../support/until.ts'
import { directoryRig, keyring } from './rig.ts'

test('new buckets go to the smallest database that every node uses and that answers', async (t) => {
  const rig = await directoryRig(t)
  let told = 0
  const directory = await rig.open({ onDatabase: () => told++ })
  const before = told
  const numberOfNew = async (name: string): Promise<number> => {
    const input: NewBucket = { name, tenantId: rig.tenant, region: 'local' }
    const { database } = await directory.createBucket(input)
    assert.deepEqual((await directory.bucket(name))?.database, database)
    return database?.number ?? 0
  }
  assert.equal(await numberOfNew('before'), 0)

  await rig.admin((client) => insertDatabase(client, keyring, 'local', 1, 'postgres://user:secret@host:5433/second'))
  await until('the nodes hear of it', () => told > before)
  assert.equal(await numberOfNew('not-used-yet'), 0)
  await directory.noteDatabaseSize('local', 0, 2000)
  assert.equal(await numberOfNew('still-not-used'), 0)
  await directory.noteDatabaseSize('local', 1, 1000)
  assert.equal(await numberOfNew('in-the-smaller-one'), 1)
  await directory.noteDatabaseSize('local', 0, 500)
  assert.equal(await numberOfNew('back'), 0)
  await directory.noteDatabaseSize('local', 0, 5000)
  await rig.admin((client) =>
    client.query(`UPDATE regional_databases SET measured_at = now() - interval '1 hour' WHERE number = 1`),
  )
  assert.equal(await numberOfNew('one-is-away'), 0)

  const [first, second] = await directory.databases('local')
  assert.deepEqual([first!.link, first!.buckets, second!.buckets], [null, 5, 1])
  assert.equal(
    connectionOf(keyring, 'local', second!.link!).connectionString,
    'postgres://user:secret@host:5433/second',
  )
  assert.throws(() => connectionOf(keyring, 'elsewhere', second!.link!), KeyringError)
})

test('the database of a bucket is only changed by someone who has seen its present row', async (t) => {
  const rig = await directoryRig(t)
  const directory = await rig.open()
  const { id } = await directory.createBucket({ name: 'moving', tenantId: rig.tenant, region: 'local' })
  await rig.admin((client) => insertDatabase(client, keyring, 'local', 1, 'postgres://user:secret@host:5433/second'))
  await directory.noteDatabaseSize('local', 1, 1000)
  const order = () => rig.admin((client) => wantBucketMove(client, 'local', 'moving', 1))
  const first = (await directory.bucketDatabase(id))!

  await order()
  assert.equal(await directory.setBucketDatabase(id, 1, first), true)
  assert.equal(await directory.setBucketDatabase(id, 1, first), true, 'a retry after a lost answer')
  assert.deepEqual(await directory.bucketMoves('local'), [])
  assert.equal(await directory.setBucketDatabase(id, 0, (await directory.bucketDatabase(id))!), true)

  await order()
  assert.equal(await directory.setBucketDatabase(id, 1, first), false)
  assert.equal((await directory.bucketDatabase(id))?.number, 0)
  assert.deepEqual(await directory.bucketMoves('local'), [{ bucketId: id, to: 1 }])
})
