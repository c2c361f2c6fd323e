/** The comparison with a real MinIO, with boto3 and each kind of bucket. */
// @set extra
// @covers src/main/gateway test/comparison
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { test } from 'node:test'
import { unexplained } from '../../comparison/differences.ts'
import { startPair, withoutMinio } from '../../comparison/pair.ts'
import { compareSdk, SDKS } from '../../comparison/sdks.ts'

const skip = withoutMinio || (!existsSync(SDKS.boto3.needs) && 'boto3 is not installed: npm run test:install')

test('with boto3, Anvil differs from MinIO only as docs/use/minio.md says', { skip, timeout: 600_000 }, async () => {
  await using pair = await startPair()
  assert.deepEqual(unexplained(await compareSdk(pair, 'boto3')), [])
})
