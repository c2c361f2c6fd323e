/**
 * A node that reaches the database but only half of the drives must not answer with an older version of an object (rule
 * `verified-bytes`).
 */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { MIB } from '../../../src/shared/limits.ts'
import { bytes } from '../../support/bytes.ts'
import { startStorage, type StorageRig } from '../../support/storage.ts'

let rig: StorageRig
before(async () => {
  rig = await startStorage(6)
})
after(() => rig.stop())

test('after an overwrite, a read returns the new bytes or 503, never the old bytes or 404', async () => {
  const bucket = await rig.bucket()
  const drives = rig.online()
  const { store } = rig.thread()
  const read = () => store.getObject({ bucket, key: 'key', conditions: {}, range: { kind: 'whole' }, readKey: null })
  for (const size of [9000, 3 * MIB]) {
    await rig.put(bucket, 'key', bytes(size, 1))
    // this read puts the old object and its place into the caches
    const { body } = await read()
    body.close()
    await rig.put(bucket, 'key', bytes(size, 2))
    for (const half of [drives.slice(0, 3), drives.slice(3)]) {
      for (const drive of half) await rig.closeDrive(drive)
      // the gateway answers 503
      await assert.rejects(read(), { kind: 'ShardsUnavailable' })
      for (const drive of half) await rig.openDrive(drive)
      assert.deepEqual(await rig.get(bucket, 'key'), bytes(size, 2))
    }
  }
})
