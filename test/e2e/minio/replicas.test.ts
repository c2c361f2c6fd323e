/**
 * Requests as MinIO's replication sends them, but late, twice, malformed or without permission (rules `late-replicas`
 * and `replica-locks`). replication.test.ts runs the real MinIO.
 */
// @set safety
import assert from 'node:assert/strict'
import { hash, randomUUID } from 'node:crypto'
import { after, before, test } from 'node:test'
import * as iam from '@aws-sdk/client-iam'
import * as s3 from '@aws-sdk/client-s3'
import { NodeProcess } from '../../support/node-process.ts'
import { type RawAnswer, rawRequest, signedRequest } from '../../support/raw-http.ts'
import { presign } from '../../support/sigv4.ts'

let node: NodeProcess
let client: s3.S3Client
before(async () => {
  node = await NodeProcess.started()
  client = node.s3()
})
after(() => node?.dispose())

type Headers = Record<string, string>
const REPLICA = { 'x-minio-source-replication-request': 'true' }
const Key = 'key'
/** Times that differ only in their microseconds. */
const timeAt = (step: number): string => `2024-05-06T07:08:09.123${String(step).padStart(3, '0')}Z`
const setAt = (what: string, step: number): Headers => ({
  [`x-minio-source-replication-${what}-timestamp`]: timeAt(step),
})
const tags = (text: string, step: number): Headers => ({ 'x-amz-tagging': text, ...setAt('tagging', step) })
const hold = (status: string, step: number): Headers => ({
  'x-amz-object-lock-legal-hold': status,
  ...setAt('legalhold', step),
})
const retention = (mode: string, year: number | null, step: number): Headers => ({
  'x-amz-object-lock-mode': mode,
  'x-amz-object-lock-retain-until-date': year === null ? '' : `${year}-01-01T00:00:00.000Z`,
  ...setAt('retention', step),
})

/** The requests of MinIO for one version of `Key`. Its body is its id. Each resolves with the status. */
class Version {
  readonly id: string
  credentials = node.credentials
  readonly #bucket: string
  readonly #source: Headers

  constructor(bucket: string, step: number, id: string = randomUUID()) {
    this.id = id
    this.#bucket = bucket
    this.#source = { ...REPLICA, 'x-minio-source-mtime': timeAt(step), 'x-minio-source-etag': hash('md5', id) }
  }

  async put(headers: Headers = {}): Promise<number> {
    return (await this.#send('PUT', { ...this.#source, ...headers }, this.id)).status
  }

  async putInParts(headers: Headers = {}, ofCompletion = this.#source): Promise<number> {
    const created = await this.#send('POST', { ...REPLICA, ...headers }, '', { uploads: '', versionId: this.id })
    if (created.status !== 200) return created.status
    const uploadId = /<UploadId>(\w+)/.exec(created.text)![1]!
    const { etag } = (await this.#send('PUT', REPLICA, this.id, { uploadId, partNumber: '1' })).headers
    const parts = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`
    return (await this.#send('POST', ofCompletion, parts, { uploadId })).status
  }

  async update(headers: Headers): Promise<number> {
    const copy = { 'x-amz-copy-source': `${this.#bucket}/${Key}?versionId=${this.id}` }
    return (await this.#send('PUT', { ...this.#source, ...copy, ...headers })).status
  }

  async mark(): Promise<number> {
    return (await this.#send('DELETE', { ...this.#source, 'x-minio-source-deletemarker': 'true' })).status
  }

  async remove(headers: Headers = {}): Promise<number> {
    return (await this.#send('DELETE', { ...REPLICA, ...headers })).status
  }

  /** Returns the tags, the legal hold and the retention that the version has here. */
  async state(): Promise<string> {
    const named = { Bucket: this.#bucket, Key, VersionId: this.id }
    const head = await client.send(new s3.HeadObjectCommand(named))
    const { TagSet = [] } = await client.send(new s3.GetObjectTaggingCommand(named))
    const lock = [head.ObjectLockLegalHoldStatus, head.ObjectLockMode, head.ObjectLockRetainUntilDate?.getUTCFullYear()]
    return [...TagSet.map((tag) => `${tag.Key}=${tag.Value}`), ...lock].filter((one) => one !== undefined).join(' ')
  }

  #send(method: string, headers: Headers, body = '', query: Headers = { versionId: this.id }): Promise<RawAnswer> {
    const request = { method, path: `/${this.#bucket}/${Key}`, query, headers, body: Buffer.from(body) }
    return signedRequest(node.port, this.credentials, request)
  }
}

async function newBucket(ObjectLockEnabledForBucket = true): Promise<string> {
  const Bucket = randomUUID()
  await client.send(new s3.CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket }))
  return Bucket
}

/** The ids of the versions and delete markers, newest first. */
async function idsIn(bucket: string): Promise<string[]> {
  const request = { method: 'GET', path: `/${bucket}`, query: { versions: '' } }
  const { text } = await signedRequest(node.port, node.credentials, request)
  return [...text.matchAll(/<VersionId>(\w+)/g)].map(([, id]) => id!)
}
const idsOf = (...versions: Version[]): string[] => versions.map(({ id }) => id.replaceAll('-', ''))

test('versions of one millisecond get their order, however they arrive and however often', async () => {
  for (const order of ['01234567', '76543210', '70615243', '34251607']) {
    const Bucket = await newBucket()
    const versions = Array.from({ length: 8 }, (_, step) => new Version(Bucket, step, step === 0 ? 'null' : undefined))
    for (const step of Array.from(order + order, Number)) {
      const version = versions[step]!
      if (step % 3 === 1) assert.equal(await version.mark(), 204)
      else assert.equal(await (step % 3 === 0 ? version.put() : version.putInParts()), 200)
    }
    assert.deepEqual(await idsIn(Bucket), idsOf(...versions.toReversed()), order)
    const read = async (): Promise<string> =>
      (await client.send(new s3.GetObjectCommand({ Bucket, Key }))).Body!.transformToString()
    await assert.rejects(read, { name: 'NoSuchKey' })
    for (const step of [7, 6]) assert.equal(await versions[step]!.remove(), 204)
    assert.equal(await read(), versions[5]!.id)
    assert.equal((await client.send(new s3.ListMultipartUploadsCommand({ Bucket }))).Uploads, undefined)
  }
})

test('a version that arrives after its removal stays removed', async () => {
  const bucket = await newBucket()
  const [whole, parts, marker, unnamed] = [1, 2, 3, 4].map(
    (step) => new Version(bucket, step, step === 4 ? 'null' : undefined),
  )
  assert.equal(await whole!.put(), 200)
  for (const version of [whole, parts, marker, unnamed, whole]) assert.equal(await version!.remove(), 204)
  const statuses = [await whole!.put(), await parts!.putInParts(), await marker!.mark(), await unnamed!.put()]
  assert.deepEqual(statuses, [200, 200, 204, 200])
  assert.deepEqual(await idsIn(bucket), [])
})

test('a late request does not undo later tags or locks', async () => {
  const version = new Version(await newBucket(), 1)
  const first = { ...tags('a=1', 1), ...hold('OFF', 1), ...retention('GOVERNANCE', 2020, 1) }
  const second = { ...tags('a=2', 2), ...hold('ON', 2), ...retention('GOVERNANCE', 2090, 2) }
  assert.deepEqual([await version.put(first), await version.state()], [200, 'a=1 GOVERNANCE 2020'])
  assert.deepEqual([await version.putInParts(second), await version.state()], [200, 'a=2 ON GOVERNANCE 2090'])
  assert.deepEqual([await version.put(first), await version.update(first), await version.put()], [200, 200, 200])
  assert.equal(await version.state(), 'a=2 ON GOVERNANCE 2090')
  assert.deepEqual([await version.update(tags('', 2)), await version.update(second)], [200, 200])
  assert.equal(await version.state(), 'ON GOVERNANCE 2090')
})

test('replication weakens no lock, not even for the root', async () => {
  const Bucket = await newBucket()
  const version = new Version(Bucket, 1)
  const bypass = { 'x-amz-bypass-governance-retention': 'true' }
  assert.equal(await version.put(retention('GOVERNANCE', 2090, 1)), 200)
  assert.equal(await version.remove(bypass), 403)
  assert.equal(await version.update({ ...retention('', null, 2), ...bypass }), 403)
  assert.equal(await version.put(retention('COMPLIANCE', 2080, 3)), 403)
  assert.equal(await version.update(retention('COMPLIANCE', 2090, 4)), 200)
  assert.equal(await version.update({ ...retention('GOVERNANCE', 2095, 5), ...hold('ON', 5) }), 403)
  assert.equal(await version.state(), 'ON COMPLIANCE 2090')

  // A legal hold that was set here outlasts what MinIO has sent before.
  const held = new Version(Bucket, 2)
  await held.put(hold('OFF', 2))
  await client.send(new s3.PutObjectLegalHoldCommand({ Bucket, Key, VersionId: held.id, LegalHold: { Status: 'ON' } }))
  assert.deepEqual([await held.update(hold('OFF', 2)), await held.remove(), await held.state()], [200, 403, 'ON'])

  const DefaultRetention = { Mode: 'COMPLIANCE', Days: 1 } as const
  const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled', Rule: { DefaultRetention } } as const
  await client.send(new s3.PutObjectLockConfigurationCommand({ Bucket, ObjectLockConfiguration }))
  const [whole, parts] = [new Version(Bucket, 3, 'null'), new Version(Bucket, 4)]
  assert.deepEqual([await whole.put(), await parts.putInParts()], [200, 200])
  for (const one of [whole, parts]) assert.deepEqual([await one.update(tags('', 5)), await one.remove()], [200, 403])
})

test('each request needs the permission to replicate, and that of the change that it makes', async () => {
  const bucket = await newBucket()
  const users = new iam.IAMClient({ endpoint: node.endpoint, region: 'us-east-1', credentials: node.credentials })
  const requests: [denied: string[], send: (version: Version) => Promise<number>][] = [
    [['ReplicateObject', 'PutObject'], (version) => version.put()],
    [['ReplicateObject'], (version) => version.putInParts()],
    [['ReplicateObject', 'PutObjectVersionTagging'], (version) => version.update(tags('', 2))],
    [['PutObjectLegalHold'], (version) => version.update(hold('OFF', 2))],
    [['PutObjectLegalHold'], (version) => version.put(hold('OFF', 2))],
    [['PutObjectRetention'], (version) => version.update(retention('GOVERNANCE', 2090, 2))],
    [['ReplicateDelete', 'DeleteObject'], (version) => version.mark()],
    [['ReplicateDelete', 'DeleteObjectVersion'], (version) => version.remove()],
  ]
  const version = new Version(bucket, 1)
  await version.put({ ...tags('a=1', 1), ...hold('ON', 1) })
  for (const UserName of new Set(requests.flatMap(([denied]) => denied))) {
    const Statement = [{ Effect: 'Allow', NotAction: `s3:${UserName}`, Resource: '*' }]
    const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement })
    await users.send(new iam.CreateUserCommand({ UserName }))
    await users.send(new iam.PutUserPolicyCommand({ UserName, PolicyName: 'all', PolicyDocument }))
    const { AccessKey } = await users.send(new iam.CreateAccessKeyCommand({ UserName }))
    version.credentials = { accessKeyId: AccessKey!.AccessKeyId!, secretAccessKey: AccessKey!.SecretAccessKey! }
    const unknown = Object.assign(new Version(bucket, 2), { credentials: version.credentials })
    // A removal of the held version is refused for everybody, so it is tried with another one.
    for (const [denied, send] of requests.filter(([names]) => names.includes(UserName)))
      assert.equal(
        await send(denied.includes('ReplicateDelete') ? unknown : version),
        403,
        `${UserName} ${String(send)}`,
      )
  }
  users.destroy()
  assert.deepEqual([await idsIn(bucket), await version.state()], [idsOf(version), 'a=1 ON'])

  const { port, credentials } = node
  const signed = { method: 'DELETE', path: `/${bucket}/${Key}`, headers: { host: `127.0.0.1:${port}` }, credentials }
  const path = presign({ ...signed, query: { versionId: randomUUID() } }, 60)
  const headers = { ...REPLICA, 'x-minio-source-deletemarker': 'true', 'x-minio-source-mtime': timeAt(9) }
  assert.equal((await rawRequest(port, { method: 'DELETE', path, headers })).status, 403)
})

test('what cannot be stored as MinIO has it is refused', async () => {
  const bucket = await newBucket()
  const version = new Version(bucket, 1)
  const sealed = { 'x-minio-replication-server-side-encryption-sealed-key': 'a' }
  assert.deepEqual([await version.put(sealed), await version.putInParts(sealed)], [501, 501])
  for (const time of ['', 'yesterday', '2024-02-30T00:00:00Z', '2999-01-01T00:00:00Z'])
    assert.equal(await version.put({ 'x-minio-source-mtime': time }), 400, time)
  assert.equal(await version.put({ 'x-minio-source-etag': '"' }), 400)
  assert.equal(await version.put({ 'if-none-match': '*' }), 400)
  assert.equal(await version.putInParts({}, {}), 400)
  assert.equal(await version.update(tags('a=1', 2)), 404)
  assert.equal(await new Version(await newBucket(false), 1).put(), 400)
  assert.deepEqual(await idsIn(bucket), [])

  assert.equal(await version.put(), 200)
  assert.equal(await version.put({ 'x-minio-source-etag': '0'.repeat(32) }), 400)
  assert.equal(await version.update({ 'x-amz-copy-source': `${bucket}/other?versionId=${version.id}` }), 400)
  assert.equal(await version.mark(), 400)
})
