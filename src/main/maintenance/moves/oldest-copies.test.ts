import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newBlobId, timeOfBlob, type BucketId, type DriveId, type NodeId, type PgId } from '../../../shared/ids.ts'
import { GIB, KIB } from '../../../shared/limits.ts'
import type { BlobRow, PlacementGroup } from '../../metadata/contract.ts'
import { chooseErasureCode } from '../../placement/erasure-code.ts'
import type { Situation } from '../repair/drive-situation.ts'
import { OldestCopies } from './oldest-copies.ts'

const SIZE = 64 * KIB
const BLOBS = 200
const self = 'node' as NodeId
const ids = Array.from({ length: 6 }, (_, i) => `d${i}` as DriveId)
const drives = ids.map((driveId) => ({ driveId, nodeId: self, zone: '', totalBytes: GIB }))
const situation: Situation = {
  placeable: drives,
  known: new Map(drives.map((drive) => [drive.driveId, drive])),
  gone: new Set(),
  full: [],
  isDriveAway: false,
  lost: new Set(),
  drained: new Map(),
  code: { k: 4, m: 2 },
  settledCode: { k: 4, m: 2 },
  whole: true,
  fresh: { drives: 2, nodes: 0, zones: 0 },
}

// Blobs of the same age share the segments of a drive, and a segment is freed only when most of it is unused.
test('groups that were filled side by side are emptied side by side, also if the work stops in between', async () => {
  const groups = [1, 2, 3, 4].map((id): PlacementGroup => ({
    id: id as PgId,
    k: 1,
    m: 2,
    members: ids.slice(0, 3),
    state: 'closed',
    generation: 0,
    bytes: BLOBS * SIZE,
    openedMs: id,
    incoming: null,
    fullCopies: true,
    storageClass: 'STANDARD',
  }))
  const rowOf = (pgId: PgId, ms: number) =>
    ({ bucketId: 1 as BucketId, blobId: newBlobId(ms), pgId, size: SIZE, references: 1 }) as BlobRow
  let left = groups.flatMap(({ id }) => Array.from({ length: BLOBS }, (_, i) => rowOf(id, 1000 + i)))
  let freeBytes = 0
  const copies = new OldestCopies({
    metadata: {
      exportHolds: { sinceMs: () => Promise.resolve(Number.MAX_SAFE_INTEGER) },
      blobs: {
        ofGroup: (id, after, limit) =>
          Promise.resolve(left.filter((row) => row.pgId === id && row.blobId > (after?.blobId ?? '')).slice(0, limit)),
      },
    },
    groups: {
      space: { noNewCopies: new Set(ids), needRoom: new Set(ids), isNearlyFull: false },
      codeOf: (all) => chooseErasureCode(all, 'auto'),
    },
    cluster: {
      processId: '',
      self,
      local: () => ids,
      reachable: () => ids,
      placeable: () => drives,
      freeBytes: () => freeBytes,
      nodes: () => [self],
      isGone: () => false,
    },
  })
  while (left.length > 3 * BLOBS) {
    freeBytes = 0
    const { rows } = (await copies.next(groups, situation, 100))!
    left = left.filter((row) => !rows.includes(row))
    freeBytes = GIB
    assert.equal(await copies.next(groups, situation, 100), null)
  }
  const oldestMs = Math.min(...left.map(({ blobId }) => timeOfBlob(blobId)))
  assert.ok(oldestMs >= 1040, `a quarter is gone, but a blob from ${oldestMs} is left`)
})
