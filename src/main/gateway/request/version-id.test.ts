import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseVersionId } from './version-id.ts'

test('a version id may have the dashes that MinIO writes, and no others', () => {
  const id = '018f3c2e5b7a7c3d8e4f0123456789ab'
  assert.equal(parseVersionId(id), id)
  assert.equal(parseVersionId('018f3c2e-5b7a-7c3d-8e4f-0123456789ab'), id)
  for (const text of ['018f3c2e-5b7a7c3d8e4f0123456789ab', `${id}-`, '018f3c2e-5b7a-7c3d-8e4f-0123456789ab0', '----'])
    assert.throws(() => parseVersionId(text), /Invalid version id/)
})
