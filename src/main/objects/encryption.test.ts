import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { AnvilError } from '../../shared/errors.ts'
import type { Bucket, KmsKey } from '../directory/contract.ts'
import type { Encryption } from '../metadata/contract.ts'
import { createKeyring } from '../secrets/keyring.ts'
import { newDataKey, openDataKey } from './encryption.ts'

const keys = createKeyring([{ id: 'k1', key: randomBytes(32) }])
const bucket = (id: number, defaultEncryption = false): Bucket =>
  ({
    id,
    name: 'b',
    configuration: defaultEncryption ? { encryption: { algorithm: 'AES256' } } : {},
  }) as unknown as Bucket
const clientKey = (): { key: Buffer; keyMd5: string } => {
  const key = randomBytes(32)
  return { key, keyMd5: createHash('md5').update(key).digest('base64') }
}
const kind = (k: AnvilError['kind']) => (error: unknown) => AnvilError.is(error, k)

test('without encryption there is no key', () => {
  const { dataKey, encryption } = newDataKey({ kind: 'bucket-default' }, bucket(1), keys)
  assert.equal(dataKey.length, 0)
  assert.equal(openDataKey(bucket(1), encryption, null, keys).length, 0)
  assert.throws(() => openDataKey(bucket(1), encryption, clientKey(), keys), kind('InvalidRequest'))
})

test('SSE-S3, asked for or as the bucket has it, is bound to the bucket', () => {
  for (const made of [
    newDataKey({ kind: 's3' }, bucket(1), keys),
    newDataKey({ kind: 'bucket-default' }, bucket(1, true), keys),
  ]) {
    assert.equal(made.encryption.kind, 's3')
    assert.equal(made.dataKey.length, 32)
    assert.deepEqual(openDataKey(bucket(1), made.encryption, null, keys), made.dataKey)
    assert.ok(!JSON.stringify(made.encryption).includes(made.dataKey.toString('base64')))
    assert.throws(() => openDataKey(bucket(2), made.encryption, null, keys))
  }
})

test("SSE-C needs the client's very key", () => {
  const mine = clientKey()
  const { dataKey, encryption } = newDataKey({ kind: 'c', ...mine }, bucket(1, true), keys)
  assert.equal(encryption.kind, 'c')
  assert.deepEqual(openDataKey(bucket(1), encryption, mine, keys), dataKey)
  assert.throws(() => openDataKey(bucket(1), encryption, clientKey(), keys), kind('WrongEncryptionKey'))
  assert.throws(() => openDataKey(bucket(1), encryption, null, keys), kind('InvalidRequest'))
})

test('SSE-KMS: a key can be rotated and disabled, and the context counts', () => {
  const secret = () => keys.wrap(randomBytes(32), 'kms-key/1/photos')
  const managed: KmsKey = {
    name: 'aws/s3',
    arn: 'arn:aws:kms:r:1:key/aws/s3',
    disabled: false,
    secrets: null,
    purpose: '',
  }
  const photos: KmsKey = {
    name: 'photos',
    arn: 'arn:aws:kms:r:1:key/photos',
    disabled: false,
    purpose: 'kms-key/1/photos',
    secrets: [secret()],
  }
  const withKeys = (...kmsKeys: KmsKey[]): Bucket => ({ ...bucket(1), kmsKeys: [managed, ...kmsKeys] })
  const before = newDataKey({ kind: 'kms', key: 'photos', context: 'e30=' }, withKeys(photos), keys)
  const rotated = { ...photos, secrets: [...photos.secrets!, secret()] }
  const after = newDataKey({ kind: 'kms', key: 'arn:aws:kms:r:1:alias/photos' }, withKeys(rotated), keys)
  for (const { dataKey, encryption } of [before, after])
    assert.deepEqual(openDataKey(withKeys(rotated), encryption, null, keys), dataKey)
  assert.throws(
    () => openDataKey(withKeys(photos), after.encryption, null, keys),
    kind('Internal'),
    'it is of the new secret',
  )
  assert.ok(before.encryption.kind === 'kms')
  assert.throws(() =>
    openDataKey(
      withKeys(rotated),
      { ...(before.encryption as Encryption & { kind: 'kms' }), context: undefined },
      null,
      keys,
    ),
  )
  assert.throws(
    () => openDataKey(withKeys({ ...rotated, disabled: true }), before.encryption, null, keys),
    kind('KmsKeyDisabled'),
  )
  assert.throws(() => openDataKey(withKeys(), before.encryption, null, keys), kind('KmsKeyNotFound'))
  assert.throws(() => newDataKey({ kind: 'kms', key: 'other' }, withKeys(rotated), keys), kind('KmsKeyNotFound'))
  const unnamed = newDataKey({ kind: 'kms' }, withKeys(), keys)
  assert.deepEqual(openDataKey(withKeys(), unnamed.encryption, null, keys), unnamed.dataKey)
  assert.ok(unnamed.encryption.kind === 'kms' && unnamed.encryption.key === managed.arn)
})
