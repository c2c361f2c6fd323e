/** Base backups of a real Postgres on real drives: what is there before a new one is complete, and afterwards. */
// @set safety
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { BackupList } from '../../../src/main/mirror/backups/backup-list.ts'
import { DamagedWal } from '../../../src/main/mirror/backups/damaged-wal.ts'
import { loneCoverage } from '../../../src/main/mirror/backups/lone-backups.ts'
import { metadataBackups, type BackupServer } from '../../../src/main/mirror/backups/metadata-backups.ts'
import type { StoredBackup } from '../../../src/main/mirror/backups/stored-backups.ts'
import { writeSystemBlobs } from '../../../src/main/objects/system-blobs.ts'
import { withBaseBackup } from '../../../src/main/mirror/backups/base-backup.ts'
import { METADATA_GROUP, SYSTEM_BUCKET } from '../../../src/shared/ids.ts'
import { MIB } from '../../../src/shared/limits.ts'
import { startStorage, type StorageRig } from '../../support/storage.ts'
import { until } from '../../support/until.ts'
import { silent } from '../maintenance/stage.ts'

const SEGMENT_BYTES = 16 * MIB
let rig: StorageRig
before(async () => {
  rig = await startStorage(2)
  // A drive's first write prepares a segment. On a busy disk that takes so long that the log would skip the drive.
  await rig.put(await rig.bucket(), 'first', Buffer.alloc(10_000))
  const { host, port, user } = rig.database.postgres.config
  rig.native.setWalDrives(0, rig.online(), 1, true)
  rig.native.startWal({ log: 0, host, port, user, password: '', slot: 'test' })
})
after(async () => {
  await rig.native.stopWal(0)
  await rig.stop()
})

type Backup = Parameters<Parameters<BackupServer['withBackup']>[0]>[0]

/** @param change what becomes of a backup on its way */
function backups(
  change: (backup: Backup) => Backup = (backup) => backup,
  { native = rig.native, restorableSinceMs = Date.now } = {},
) {
  const { metadata, groups, database } = rig
  const list = new BackupList({ native, logger: silent, drives: rig.online, logs: () => [], roster: () => null })
  const state = { native, logger: silent, drives: rig.online(), copies: 1, damagedWal: new DamagedWal() }
  const made = metadataBackups({
    metadata,
    logger: silent,
    list,
    restorableSinceMs,
    write: (bytes) => writeSystemBlobs({ native, groups, metadata, maxBlobBytes: MIB }, bytes),
    servers: () => [
      {
        origin: { log: 0, holds: 'both', epoch: 0, own: null },
        systemId: 'system',
        ...loneCoverage({ ...state, status: native.walStatus(0) }),
        withBackup: (work) => withBaseBackup(database.postgres.config, 1_000_000, (backup) => work(change(backup))),
      },
    ],
  })
  return {
    ...made,
    get stored() {
      return list.merged()
    },
  }
}

/** The other drive takes the log up: the newest backup needs what only the first one holds, so a new one is due. */
async function logMoves(): Promise<void> {
  const { native } = rig
  // The other drive begins where the first one stops. If that were before the newest backup, no new one would be due.
  const [written] = await rig.database.sql<[string]>(`SELECT (pg_logical_emit_message(true, 'test', '') - '0/0')::text`)
  await until('the drive has the whole log', () => native.walStatus(0).position >= Number(written![0]))
  const [from] = native.walStatus(0).copies
  native.setWalDrives(
    0,
    rig.online().filter((driveId) => driveId !== from?.driveId),
    1,
    true,
  )
  await until('the log is on another drive', async () => {
    await rig.database.sql('SELECT pg_logical_emit_message(false, $1, $1)', ['test'])
    const [to] = native.walStatus(0).copies
    return native.walStatus(0).error === '' && to !== undefined && to.driveId !== from?.driveId
  })
}

const blobsOf = (stored: readonly StoredBackup[]): string[] =>
  stored.flatMap(({ blobs }) => blobs.map(({ blobId }) => blobId)).toSorted()
const keptBlobs = async (): Promise<string[]> =>
  (await rig.metadata.blobs.kept(SYSTEM_BUCKET)).map(({ blobId }) => blobId).toSorted()
const segmentOf = ({ start }: StoredBackup): number => start.position - (start.position % SEGMENT_BYTES)

/** Where the first part of the log lies that a drive holds. */
async function logBegins(): Promise<number> {
  const pages = await Promise.all(
    rig.online().map((driveId) => rig.native.listShards(driveId, null, 1000, Number.MAX_SAFE_INTEGER)),
  )
  return Math.min(
    ...pages
      .flatMap(({ shards }) => shards)
      .filter(({ pgId }) => pgId === METADATA_GROUP)
      .map(({ blobId }) => Number(`0x${blobId.slice(16)}`)),
  )
}

test('a backup that fails half way leaves nothing behind, and the one before it stays', async () => {
  const whole = backups()
  await logMoves()
  await whole.ensure()
  const before = [...whole.stored]
  assert.ok(before[0]!.blobs.length > 1)

  await logMoves()
  const { garbage } = await rig.metadata.counts()
  const cut = backups((backup) => ({ ...backup, tar: firstOf(backup.tar, before[0]!.bytes / 2) }))
  await assert.rejects(cut.ensure(), /the connection is gone/)
  assert.ok((await rig.metadata.counts()).garbage > garbage, 'a part of it was stored')
  assert.deepEqual(cut.stored, before)
  assert.deepEqual(await keptBlobs(), blobsOf(before))
  const begins = await logBegins()
  assert.ok(begins <= segmentOf(before[0]!), JSON.stringify([begins, before[0]!.start, rig.native.walStatus(0)]))
})

async function* firstOf(tar: AsyncIterable<Buffer>, bytes: number): AsyncGenerator<Buffer, void> {
  let read = 0
  for await (const chunk of tar) {
    if ((read += chunk.length) > bytes) throw new Error('the connection is gone')
    yield chunk
  }
}

test('one that no drive could note does not count, and goes with the next', async () => {
  const { native } = rig
  await logMoves()
  const unnoted = backups(undefined, {
    native: { ...native, setDriveMark: () => Promise.reject(new Error('the drive is full')) },
  })
  await assert.rejects(unnoted.ensure(), /the drive is full/)
  const next = backups()
  assert.equal(next.stored.length, 1)
  await next.ensure()
  assert.equal(next.stored.length, 2)
  await next.ensure()
  assert.deepEqual(await keptBlobs(), blobsOf(next.stored))
})

test('an old backup and its log go when a new one is complete, and not before that', async () => {
  let sinceMs = 0
  const seen: { blobs: string[]; logBegins: number }[] = []
  const watched = backups(
    (backup) => ({
      ...backup,
      end: backup.end.then(async (end) => {
        seen.push({ blobs: await keptBlobs(), logBegins: await logBegins() })
        return end
      }),
    }),
    { restorableSinceMs: () => sinceMs },
  )
  await logMoves()
  await watched.ensure()
  const [, old] = watched.stored as [StoredBackup, StoredBackup]
  assert.equal(watched.stored.length, 3, 'the newest two, and the one that leads to any later moment')

  sinceMs = Number.MAX_SAFE_INTEGER
  await logMoves()
  await watched.ensure()
  const { blobs, logBegins: began } = seen.at(-1)!
  assert.ok(
    blobsOf([old]).every((blobId) => blobs.includes(blobId)),
    'it is there until the new one is',
  )
  assert.ok(began <= segmentOf(old))

  assert.equal(watched.stored.length, 2)
  assert.deepEqual(await keptBlobs(), blobsOf(watched.stored))
  const [newest, second] = watched.stored as [StoredBackup, StoredBackup]
  assert.ok((await logBegins()) > segmentOf(old))
  // Postgres sends the end of the log a moment after the backup. Until then, a restore takes the backup before.
  await until('the log has come to the end of the newest backup', () =>
    Promise.resolve(rig.native.walStatus(0).position >= newest.end.position),
  )
  for (let position = second.start.position; position < newest.end.position;) {
    const { length } = await rig.native.readWal({ log: 0, timeline: second.start.timeline, position })
    assert.ok(length > 0, 'what both of them need is there')
    position += length
  }
})
