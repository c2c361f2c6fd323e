/**
 * Checks one drive of this node in small steps. First it checks that each shard on the drive has a row in the database.
 * Then it checks that the drive has each shard that the rows place on it.
 */
import {
  METADATA_GROUP,
  SYSTEM_BUCKET,
  type BlobId,
  type BucketId,
  type DriveId,
  type PgId,
} from '../../../shared/ids.ts'
import type { Native, ShardPage, ShardRecord } from '../../../shared/native.ts'
import type { BlobRow, CheckPiece, Finding, MetadataPart, RegionCheck } from '../../metadata/contract.ts'
import { suspectsOf } from '../collection/orphans.ts'
import { missingShards } from '../repair/missing-shards.ts'
import { shardBytes } from './shard-bytes.ts'

export interface DriveCheckOptions {
  native: Pick<Native, 'driveMark' | 'setDriveMark' | 'driveStats' | 'hasShards' | 'listShards'>
  metadata: MetadataPart<{
    groups: 'get' | 'getMany' | 'onDrives'
    blobs: 'getMany' | 'ofGroup'
    condemned: 'add' | 'among'
    repairs: 'report'
  }>
  /** Whether the shard belongs to the database that is checked. A region can have several. @default always true */
  isOwn?: (shard: ShardRecord) => boolean
  /** A shard that was completed less than this time ago is skipped, because its row may not be committed yet. */
  uncommittedMs: number
  /** Resolves with the reason why the database may lack commits, or with ''. */
  doubt: () => Promise<string>
}

/** The position at which the check of a drive continues. */
type Place =
  | { step: 'shards'; cursor: string | null }
  | { step: 'rows'; done: PgId; after: { bucketId: BucketId; blobId: BlobId } | null }

/** What the check of a drive has counted so far. It is stored together with the place. */
interface Tally {
  /** The shards that were listed, also those that are not checked. */
  listed: number
  /** About how many rows the listed shards have that are not checked yet. */
  rowsLeft: number
  leftovers: number
}

const NOTHING: Tally = { listed: 0, rowsLeft: 0, leftovers: 0 }
const SHARDS = 1000
const ROWS = 500
const NO_BLOB = '0'.repeat(32) as BlobId
/** The cursor for `listShards` that points just before a bucket's first shard: the bucket's id, followed by zeros. */
const beforeBucket = (bucketId: BucketId): string => bucketId.toString(16).padStart(16, '0') + '0'.repeat(50)

export async function driveStep(
  options: DriveCheckOptions,
  check: RegionCheck,
  piece: CheckPiece,
): Promise<{ piece: CheckPiece; findings: Finding[] }> {
  const driveId = piece.driveId!
  // The places that earlier releases have stored have no tally.
  const before: Place & Tally =
    piece.place === ''
      ? { ...NOTHING, step: 'shards', cursor: check.bucketId === null ? null : beforeBucket(check.bucketId) }
      : { ...NOTHING, ...(JSON.parse(piece.place) as Place) }
  const { looked, counted, findings, next } =
    before.step === 'shards'
      ? await shardsStep(options, check, driveId, before.cursor)
      : await rowsStep(options, check, driveId, before)
  const tally: Tally = {
    listed: before.listed + (counted.listed ?? 0),
    rowsLeft: Math.max(0, before.rowsLeft + (counted.rowsLeft ?? 0)),
    leftovers: before.leftovers + (counted.leftovers ?? 0),
  }
  if (before.leftovers === 0 && tally.leftovers > 0) findings.push(...(await doubtFindings(options, driveId)))
  const shards = options.native.driveStats().find((stats) => stats.driveId === driveId)?.shards ?? 0
  // Nobody knows how many of the remaining shards belong to one bucket.
  const unlisted = next?.step === 'shards' && check.bucketId === null ? Math.max(0, shards - tally.listed) : 0
  const done = piece.done + looked
  return {
    findings,
    piece: {
      ...piece,
      place: JSON.stringify({ ...(next ?? before), ...tally }),
      done,
      found: piece.found + findings.length,
      ended: next === null,
      // Each shard is checked twice: first from the drive's side, then from the database's side.
      whole: next === null ? done : done + tally.rowsLeft + 2 * unlisted,
    },
  }
}

interface Step {
  looked: number
  /** What this step adds to the tally. */
  counted: Partial<Tally>
  findings: Finding[]
  /** Where the next step continues, or null if the whole drive has been checked. */
  next: Place | null
}

async function shardsStep(
  options: DriveCheckOptions,
  check: RegionCheck,
  driveId: DriveId,
  cursor: string | null,
): Promise<Step> {
  const { metadata, uncommittedMs, isOwn = () => true } = options
  const beforeMs = Date.now() - uncommittedMs
  const page = await nextShards(options, driveId, cursor)
  const own = page.shards.filter(
    (shard) => shard.sealed && isOwn(shard) && (check.bucketId === null || shard.bucketId === check.bucketId),
  )
  const wanted = own.filter(({ writtenMs }) => writtenMs < beforeMs)
  const isPast = check.bucketId !== null && page.shards.some(({ bucketId }) => bucketId > check.bucketId!)
  const { suspects, named } = await suspectsOf({ metadata }, driveId, wanted)
  const orphans = await unknownShards(options, suspects, check.repairs)
  const misfits = named.filter(
    ({ shard, row, group }) => row.references > 0 && group !== undefined && shard.bytes !== shardBytes(row, group.k),
  )
  if (check.repairs && misfits.length > 0)
    await metadata.repairs.report(
      misfits.map(({ row: { bucketId, blobId, pgId }, shard }) => ({
        bucketId,
        blobId,
        pgId,
        index: shard.index,
        reason: 'crc',
      })),
    )
  return {
    looked: wanted.length,
    counted: {
      listed: page.listed,
      rowsLeft: own.length - wanted.length + named.filter(({ row }) => row.references > 0).length,
      leftovers: orphans.length,
    },
    findings: [
      ...orphans.map((shard) =>
        finding(
          'orphan',
          shard,
          `shard ${shard.index} of blob ${shard.blobId} on drive ${driveId} belongs to nothing (${shard.bytes} bytes)`,
        ),
      ),
      ...misfits.map(({ shard, row, group }) =>
        finding(
          'wrong-size',
          shard,
          `shard ${shard.index} on drive ${driveId} has ${shard.bytes} bytes instead of ${shardBytes(row, group!.k)}`,
        ),
      ),
    ],
    next:
      page.cursor === null || isPast
        ? { step: 'rows', done: 0 as PgId, after: null }
        : { step: 'shards', cursor: page.cursor },
  }
}

/**
 * Lists the next shards of objects. The log of the embedded Postgres has many records, which have no rows. They come
 * first on a drive, and the first step passes all of them, so that they never count as work.
 */
async function nextShards(
  { native }: DriveCheckOptions,
  driveId: DriveId,
  from: string | null,
): Promise<ShardPage & { listed: number }> {
  const shards: ShardRecord[] = []
  for (let cursor = from, listed = 0; ;) {
    const page = await native.listShards(driveId, cursor, SHARDS, Number.MAX_SAFE_INTEGER)
    shards.push(...page.shards.filter(({ pgId }) => pgId !== METADATA_GROUP))
    listed += page.shards.length
    cursor = page.cursor
    if (cursor === null || page.shards.at(-1)?.bucketId !== SYSTEM_BUCKET) return { shards, cursor, listed }
  }
}

/** Orphans are harmless, unless the database has lost commits. Returns a finding if that may be so. */
async function doubtFindings(options: DriveCheckOptions, driveId: DriveId): Promise<Finding[]> {
  const doubt = await options.doubt()
  const text = `drive ${driveId} has shards without a row. They may belong to objects that the database has lost: ${doubt}`
  return doubt === '' ? [] : [{ kind: 'doubted-database', name: driveId, bucketId: null, blobId: null, text }]
}

/**
 * Finds shards that have no row, and that are not yet marked for orphan collection ("condemned"). A shard is not
 * reported if its blob's row names another group: that blob was re-encoded, and its old shards will be removed soon.
 */
async function unknownShards(
  { metadata }: DriveCheckOptions,
  suspects: readonly ShardRecord[],
  repairs: boolean,
): Promise<ShardRecord[]> {
  if (suspects.length === 0) return []
  const pairs = suspects.map(({ bucketId, blobId, pgId }) => ({
    bucketId: bucketId as BucketId,
    blobId: blobId as BlobId,
    pgId: pgId as PgId,
  }))
  const condemned = new Set((await metadata.condemned.among(pairs)).map(({ blobId, pgId }) => `${blobId}/${pgId}`))
  const rows = await rowsOf(metadata, suspects)
  const unknown = suspects.filter((shard) => !condemned.has(`${shard.blobId}/${shard.pgId}`) && !rows.has(shard.blobId))
  if (repairs) await metadata.condemned.add(pairs.filter((_, i) => unknown.includes(suspects[i]!)))
  return unknown
}

async function rowsStep(
  options: DriveCheckOptions,
  check: RegionCheck,
  driveId: DriveId,
  { done, after }: Extract<Place, { step: 'rows' }>,
): Promise<Step> {
  const { metadata } = options
  const [group] = await metadata.groups.onDrives([driveId], { after: done, limit: 1 })
  if (group === undefined) return { looked: 0, counted: {}, findings: [], next: null }
  const from = after ?? (check.bucketId === null ? null : { bucketId: check.bucketId, blobId: NO_BLOB })
  const page = await metadata.blobs.ofGroup(group.id, from, ROWS)
  const wanted = page.filter(({ bucketId }) => check.bucketId === null || bucketId === check.bucketId)
  const { asked, missing } = await missingShards(options, group, driveId, wanted)
  const index = group.members.indexOf(driveId)
  // Read the rows again before reporting. A blob that was deleted or re-encoded meanwhile needs no shard here.
  const now = missing.length === 0 ? new Map<string, BlobRow>() : await rowsOf(metadata, missing)
  const lacking = missing.filter(
    ({ blobId, pgId }) => now.get(blobId)?.pgId === pgId && now.get(blobId)!.references > 0,
  )
  if (check.repairs)
    await metadata.repairs.report(
      lacking.map(({ bucketId, blobId, pgId }) => ({ bucketId, blobId, pgId, index, reason: 'missing' })),
    )
  const isGroupDone = page.length < ROWS || wanted.length < page.length
  return {
    looked: asked,
    counted: { rowsLeft: -asked },
    findings: lacking.map((row) =>
      finding(
        'missing-shard',
        { ...row, index },
        `shard ${index} of ${group.k}+${group.m} is missing on drive ${driveId}`,
      ),
    ),
    next: isGroupDone
      ? { step: 'rows', done: group.id, after: null }
      : { step: 'rows', done, after: { bucketId: page.at(-1)!.bucketId, blobId: page.at(-1)!.blobId } },
  }
}

/** Reads the present rows of the blobs, and returns them by blob id. */
async function rowsOf(
  metadata: MetadataPart<{ blobs: 'getMany' }>,
  blobs: readonly { bucketId: number; blobId: string }[],
): Promise<Map<string, BlobRow>> {
  const rows = await Promise.all(
    [...Map.groupBy(blobs, ({ bucketId }) => bucketId)].map(([bucketId, list]) =>
      metadata.blobs.getMany(
        bucketId as BucketId,
        list.map(({ blobId }) => blobId as BlobId),
      ),
    ),
  )
  return new Map(rows.flat().flatMap((row) => (row === null ? [] : [[row.blobId, row]])))
}

function finding(
  kind: Finding['kind'],
  { bucketId, blobId, pgId, index }: { bucketId: number; blobId: string; pgId: number; index: number },
  text: string,
): Finding {
  return { kind, name: `${blobId}/${pgId}/${index}`, bucketId: bucketId as BucketId, blobId: blobId as BlobId, text }
}
