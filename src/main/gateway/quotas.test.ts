import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { BucketId, TenantId } from '../../shared/ids.ts'
import type { Quota } from '../../shared/quota.ts'
import { AnvilError } from '../../shared/errors.ts'
import type { MeasuredBucket } from '../directory/contract.ts'
import { Quotas } from './quotas.ts'

const bucket = (id: number, quota?: Quota, tenantQuota?: Quota) => ({
  id: id as BucketId,
  tenantId: 7 as TenantId,
  region: 'local',
  configuration: quota === undefined ? {} : { quota },
  ...(tenantQuota === undefined ? {} : { tenantQuota }),
})
const holding = (bytes: number, agoMs: number): MeasuredBucket => ({
  bucket: { bytes, objects: 1 },
  tenant: { bytes: bytes * 2, objects: 2 },
  agoMs,
})
const object = (bytes: number) => ({ bytes, objects: 1 })
const EXCEEDED = { kind: 'QuotaExceeded' }

it('a bucket without a quota asks nobody', () => {
  const quotas = new Quotas({ held: () => Promise.reject(new Error('asked')) })
  assert.equal(quotas.admit(bucket(1), object(1e15)), null)
})

it('what was written since the measurement counts, and what was written before does not', async () => {
  let held = holding(100, 1000)
  const quotas = new Quotas({ held: () => Promise.resolve(held) })
  const limited = bucket(1, { bytes: 1000 })
  const end = await quotas.admit(limited, object(600))
  await assert.rejects(async () => quotas.admit(limited, object(301)), EXCEEDED)
  end!.end(true)
  await assert.rejects(async () => quotas.admit(limited, object(301)), EXCEEDED)
  ;(await quotas.admit(limited, object(300)))!.end(true)
  // Another thread asks later, when the database counts these writes.
  held = holding(1000, 0)
  const later = new Quotas({ held: () => Promise.resolve(held) })
  await assert.rejects(async () => later.admit(limited, object(1)), EXCEEDED)
  assert.notEqual(await later.admit(limited, { bytes: 0, objects: 1 }), null)
})

it('the quota of a tenant counts all its buckets', async () => {
  // The sizes are a minute old, so they include none of the writes of this test.
  const quotas = new Quotas({ held: () => Promise.resolve(holding(100, 60_000)) })
  const limit = { bytes: 1000, objects: 4 }
  ;(await quotas.admit(bucket(1, undefined, limit), object(700)))!.end(true)
  await assert.rejects(async () => quotas.admit(bucket(2, undefined, limit), object(101)), EXCEEDED)
  await quotas.admit(bucket(2, undefined, limit), object(100))
  await assert.rejects(
    async () => quotas.admit(bucket(1, undefined, limit), object(0)),
    EXCEEDED,
    'four objects are there',
  )
  await quotas.admit(bucket(1, undefined, limit), { bytes: 0, objects: 0 })
})

it('writes go on while the global database is away', async () => {
  const quotas = new Quotas({ held: () => Promise.reject(new AnvilError('MetadataUnavailable', 'away')) })
  const limited = bucket(1, { bytes: 1000 })
  ;(await quotas.admit(limited, object(900)))!.end(true)
  await assert.rejects(async () => quotas.admit(limited, object(101)), EXCEEDED)
})
