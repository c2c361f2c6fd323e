/** A real MinIO replicates a bucket to Anvil, as docs/install/minio-replication.md says. */
// @set extra
// @covers src/main/features/minio-replicas src/main/metadata/commit src/main/gateway docs/install/minio-replication.md
import assert from 'node:assert/strict'
import { hash, randomBytes } from 'node:crypto'
import { after, before, describe, test } from 'node:test'
import * as s3 from '@aws-sdk/client-s3'
import { mcEnvironment, type Pair, startPair, withoutMinio } from '../../comparison/pair.ts'
import { type Block, blockWith } from '../../support/console/pages.ts'
import { play } from '../../support/play.ts'
import { signedRequest } from '../../support/raw-http.ts'
import { until } from '../../support/until.ts'

const PARTS = [randomBytes(5 << 20), randomBytes(1000)]
const inYear = (year: number): Date => new Date(Date.UTC(year, 0, 2))

describe('MinIO replicates to Anvil', { skip: withoutMinio, timeout: 180_000 }, () => {
  /** Stands for `photos` in all commands. */
  let Bucket = 'photos'
  let pair: Pair
  let old: s3.S3Client
  let anvil: s3.S3Client

  before(async () => {
    pair = await startPair()
    const checksums = {
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
    } as const
    old = pair.node.s3({ endpoint: pair.minio.endpoint, ...checksums })
    anvil = pair.node.s3(checksums)
  })
  after(() => pair?.[Symbol.asyncDispose]())

  function follow(...blocks: (Block | string)[]): Promise<string> {
    const { node, minio } = pair
    const { MC_HOST_s: MC_HOST_old, ...env } = mcEnvironment(minio)
    const MC_HOST_anvil = MC_HOST_old!.replace(`:${minio.port}`, `:${node.port}`)
    return play(
      blocks.map((block) => (typeof block === 'string' ? { page: 'this test', line: 0, text: block } : block)),
      {
        node,
        standIns: [
          ['photos', Bucket],
          ['anvil.example.org:9000', `127.0.0.1:${node.port}`],
        ],
        env: { ...env, MC_HOST_old: MC_HOST_old!, MC_HOST_anvil },
      },
    )
  }

  const put = async (Key: string, more: Partial<s3.PutObjectCommandInput> = {}): Promise<string> =>
    (await old.send(new s3.PutObjectCommand({ Bucket, Key, Body: randomBytes(8), ...more }))).VersionId!
  const remove = async (Key: string, VersionId?: string): Promise<string> =>
    (await old.send(new s3.DeleteObjectCommand({ Bucket, Key, VersionId }))).VersionId!

  async function putInParts(Key: string, more: Partial<s3.CreateMultipartUploadRequest> = {}): Promise<void> {
    const { UploadId } = await old.send(new s3.CreateMultipartUploadCommand({ Bucket, Key, ...more }))
    const Parts: s3.CompletedPart[] = []
    for (const [at, Body] of PARTS.entries()) {
      const part = { Bucket, Key, UploadId, PartNumber: at + 1, Body, ChecksumAlgorithm: more.ChecksumAlgorithm }
      const { ETag, ChecksumSHA256, ChecksumCRC32, ChecksumCRC64NVME } = await old.send(new s3.UploadPartCommand(part))
      Parts.push({ PartNumber: at + 1, ETag, ChecksumSHA256, ChecksumCRC32, ChecksumCRC64NVME })
    }
    await old.send(new s3.CompleteMultipartUploadCommand({ Bucket, Key, UploadId, MultipartUpload: { Parts } }))
  }

  /** Describes each version and delete marker, in the order of the listing. */
  async function contentsOf(client: s3.S3Client): Promise<object[]> {
    const { Versions = [], DeleteMarkers = [] } = await client.send(new s3.ListObjectVersionsCommand({ Bucket }))
    const listed = ({ Key, VersionId, IsLatest, LastModified }: s3.DeleteMarkerEntry): object => ({
      name: `${Key} ${VersionId!.replaceAll('-', '')}`,
      IsLatest,
      LastModified,
    })
    const versions = Versions.map(async (version) => {
      const named = { Bucket, Key: version.Key, VersionId: version.VersionId }
      const got = await client.send(new s3.GetObjectCommand(named))
      const { TagSet = [] } = await client.send(new s3.GetObjectTaggingCommand(named))
      return {
        ...listed(version),
        bytes: hash('md5', await got.Body!.transformToByteArray()),
        headers: [got.ETag, got.ContentType, got.CacheControl, got.ServerSideEncryption, got.Metadata],
        lock: [got.ObjectLockMode, got.ObjectLockRetainUntilDate, got.ObjectLockLegalHoldStatus === 'ON'],
        TagSet,
      }
    })
    return [...(await Promise.all(versions)), ...DeleteMarkers.map(listed)]
  }

  async function untilSame(): Promise<void> {
    let difference = ''
    const isSame = async (): Promise<boolean> => {
      const [theirs, ours] = await Promise.all([contentsOf(old), contentsOf(anvil)])
      try {
        assert.deepEqual(ours, theirs)
      } catch (error) {
        difference = String(error)
        return false
      }
      return true
    }
    await until('both buckets are the same', isSame, {
      everyMs: 200,
      detail: () => `${difference}\n${pair.minio.log().slice(-1500)}`,
    })
  }

  const startReplication = (): Promise<string> =>
    follow(
      blockWith('docs/install/minio-replication.md', 'policy attach'),
      blockWith('docs/install/minio-replication.md', 'replicate add'),
    )

  async function resync(): Promise<void> {
    await follow(blockWith('docs/install/minio-replication.md', 'resync start'))
    const status = (): Promise<string> => follow('mc replicate resync status --json old/photos')
    await until('the resync has ended', async () => (await status()).includes('"Completed"'), { detail: status })
  }

  test('existing objects arrive, also those from before versioning', async () => {
    await follow('mc mb old/photos')
    await put('from before/ü +&.txt', { ContentType: 'text/plain', Metadata: { by: 'Ann' }, Tagging: 'a=b' })
    await putInParts('large')
    await put('history')
    await follow('mc version enable old/photos')
    for (let round = 0; round < 4; round++) await (round === 2 ? remove('history') : put('history'))
    await remove('large')
    await startReplication()
    // This version arrives before the older ones.
    await put('history')
    await resync()
    await untilSame()
  })

  test('new versions, delete markers and removals arrive', async () => {
    await pair.node.admin('kms-key', 'create', '--name', 'test')
    await put('headers', {
      CacheControl: 'no-cache',
      Metadata: { 'snowball-auto-extract': 'no' },
      Body: PARTS[0],
    })
    await put('empty', { Body: Buffer.alloc(0) })
    await put('sse', { ServerSideEncryption: 'AES256' })
    await put('kms', { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'test' })
    await putInParts('parts/sse', { ServerSideEncryption: 'AES256', Metadata: { by: 'Bob' }, Tagging: 'a=b' })
    await putInParts('parts/sha256', { ChecksumAlgorithm: 'SHA256' })
    await old.send(new s3.CopyObjectCommand({ Bucket, Key: 'parts/copy', CopySource: `${Bucket}/parts/sha256` }))
    await putInParts('parts/crc32', { ChecksumAlgorithm: 'CRC32', ChecksumType: 'FULL_OBJECT' })
    await putInParts('parts/crc64', { ChecksumAlgorithm: 'CRC64NVME', ChecksumType: 'FULL_OBJECT' })
    await Promise.all(Array.from({ length: 10 }, () => put('at once')))
    const [first, second, marker] = [await put('deleted'), await put('deleted'), await remove('deleted')]
    await untilSame()
    await assert.rejects(anvil.send(new s3.GetObjectCommand({ Bucket, Key: 'deleted' })), { name: 'NoSuchKey' })

    await remove('deleted', marker)
    await remove('deleted', second)
    await remove('history', 'null')
    await untilSame()
    const { VersionId } = await anvil.send(new s3.HeadObjectCommand({ Bucket, Key: 'deleted' }))
    assert.equal(VersionId, first.replaceAll('-', ''))
  })

  test("a second resync and MinIO's check of its permissions change nothing", async () => {
    const contents = await contentsOf(anvil)
    const query = { 'replication-check': '' }
    const check = await signedRequest(pair.minio.port, pair.node.credentials, {
      method: 'GET',
      path: `/${Bucket}`,
      query,
    })
    assert.equal(check.status, 200, check.text)
    await resync()
    assert.deepEqual(await contentsOf(anvil), contents)
    await untilSame()
    const compare = blockWith('docs/install/minio-replication.md', 'diff old.txt')
    assert.match(await follow(compare), /^the same \d+ versions$/m)
    assert.doesNotMatch(
      await follow(`set +e +o pipefail\n${compare.text.replaceAll('photos', 'mistyped')}\ntrue`),
      /the same/,
    )
    assert.equal((await anvil.send(new s3.ListMultipartUploadsCommand({ Bucket }))).Uploads, undefined)
  })

  test('locks and later changes arrive, but no weaker retention', async () => {
    Bucket = 'records'
    await follow('mc mb --with-lock old/photos')
    await startReplication()
    const lock = { ObjectLockMode: 'GOVERNANCE', ObjectLockRetainUntilDate: inYear(2090) } as const
    const VersionId = await put('locked', { ...lock, ObjectLockLegalHoldStatus: 'ON', Tagging: 'a=b' })
    await putInParts('locked', { ...lock, Tagging: 'a=b' })
    await put('later')
    await untilSame()
    const version = `--version-id ${VersionId} old/photos/locked`
    await follow(
      `mc tag set ${version} c=d`,
      `mc legalhold clear ${version}`,
      `mc retention set --bypass compliance 80y ${version}`,
      'mc tag remove old/photos/locked',
      'mc legalhold set old/photos/locked',
      'mc retention set governance 2d old/photos/later',
    )
    await untilSame()

    await follow('mc retention clear old/photos/later')
    const later = new s3.HeadObjectCommand({ Bucket, Key: 'later' })
    const hasStatus = (status: string) => async () => (await old.send(later)).ReplicationStatus === status
    await until('MinIO knows of the refusal', hasStatus('FAILED'))
    assert.equal((await anvil.send(later)).ObjectLockMode, 'GOVERNANCE')
    assert.match(await follow('mc replicate backlog --full --json old/photos'), /"later"/)
    await follow('mc retention clear anvil/photos/later')
    await resync()
    await until('the change has arrived', hasStatus('COMPLETED'))
    await follow('mc replicate rm --all --force old/photos')
  })
})
