/** Calls each public method of minio-js. ../outcomes.ts describes the output. Arguments: port, access key, secret. */
const { Readable } = require('node:stream')
const { text } = require('node:stream/consumers')
const minio = require('minio')

const [B, LOCKED, MIB, LATER] = ['javascript', 'javascript-locked', 2 ** 20, '2099-01-02T00:00:00.000Z']
/** These send no request, or only the other methods use them. */
const LOCAL =
  /^(constructor|extensions|trace|logHTTP|check|calculate|new|apply|makeRequest|upload(Buffer|Stream)|(set|remove)Tagging)|RequestOptions|Accelerate|AppInfo|Provider|Query$|^copyObjectV|^getBucketRegion$/
const [port, accessKey, secretKey] = process.argv.slice(2)
const client = new minio.Client({
  endPoint: '127.0.0.1',
  port: Number(port),
  useSSL: false,
  accessKey,
  secretKey,
  partSize: 5 * MIB,
})
const print = (line) => console.log(JSON.stringify(line))

async function attempt(name, work) {
  try {
    let value = await work()
    if (value instanceof Readable)
      value = value.readableObjectMode ? await value.toArray() : (await text(value)).slice(0, 99)
    print({ name, value })
    return value
  } catch (error) {
    if (!(error instanceof minio.S3Error)) throw error
    return print({ name, error: error.code })
  }
}

const call = (name, ...args) => attempt(name, () => client[name.split(':')[0]](...args))
const fetched = async (url, options) => {
  const response = await fetch(await url, options)
  return [response.status, await response.text()]
}

async function post() {
  const policy = client.newPostPolicy()
  policy.setBucket(B)
  policy.setKey('posted')
  policy.setContentLengthRange(1, 10)
  const { postURL, formData } = await client.presignedPostPolicy(policy)
  const body = new FormData()
  for (const entry of Object.entries(formData)) body.append(...entry)
  body.append('file', new Blob(['form']))
  return fetched(postURL, { method: 'POST', body })
}

async function listen() {
  const poller = client.listenBucketNotification(LOCKED, '', '', ['s3:ObjectCreated:*'])
  const heard = new Promise((resolve, reject) => poller.once('notification', resolve).once('error', reject))
  const timer = setInterval(() => void client.putObject(LOCKED, 'heard', 'a'), 200)
  const { eventName, s3 } = await heard.finally(() => clearInterval(timer))
  poller.stop()
  return [eventName, s3.object.key]
}

async function objects() {
  await call('makeBucket', B)
  await call('makeBucket: locked', LOCKED, 'us-east-1', { ObjectLocking: true })
  await call('bucketExists', B)
  await call('getBucketRegionAsync', B)
  await attempt('listBuckets', async () => (await client.listBuckets()).filter(({ name }) => name.startsWith(B)))
  await call('putObject', B, 'a.txt', 'hello', 5, { 'Content-Type': 'text/plain', by: 'Ann' })
  await call('putObject: stream', B, 'dir/parts', Readable.from([Buffer.alloc(11 * MIB, 'p')]))
  await call('putObject: folder', B, 'folder/', '')
  await call('putObject: odd name', B, 'dir/ü +&%.txt', 'odd')
  await call('putObject: ACL', B, 'acl', 'a', 1, { 'x-amz-acl': 'public-read' })
  for (const key of ['a.txt', 'dir/parts', 'folder/', 'missing']) {
    await call(`statObject: ${key}`, B, key)
    await call(`getObject: ${key}`, B, key)
  }
  await call('getPartialObject', B, 'a.txt', 1, 3)
  await call('fGetObject', B, 'a.txt', 'file')
  await call('fPutObject', B, 'file', 'file')
  const source = (Object) => new minio.CopySourceOptions({ Bucket: B, Object })
  const target = (Object) => new minio.CopyDestinationOptions({ Bucket: B, Object })
  await call('copyObject', source('a.txt'), target('copy'))
  await call('copyObject: old form', B, 'copy', `/${B}/a.txt`, new minio.CopyConditions())
  await call('composeObject', target('both'), [source('dir/parts'), source('a.txt')])
  await attempt('presignedPutObject', () => fetched(client.presignedPutObject(B, 'url'), { method: 'PUT', body: 'u' }))
  await attempt('presignedGetObject', () => fetched(client.presignedGetObject(B, 'url')))
  await attempt('presignedUrl', () => fetched(client.presignedUrl('DELETE', B, 'url'), { method: 'DELETE' }))
  await attempt('presignedPostPolicy', post)
  await call('listObjects', B)
  await call('listObjectsV2', B, 'dir/', true)
  await attempt('listObjectsV2: metadata', () => client.extensions.listObjectsV2WithMetadata(B, 'a.'))
  await call('setObjectTagging', B, 'a.txt', { a: 'b' })
  await call('getObjectTagging', B, 'a.txt')
  await call('removeObjectTagging', B, 'a.txt', {})
  await call('getObjectTagging: removed', B, 'a.txt')
  const formats = {
    inputSerialization: { CSV: { FileHeaderInfo: 'NONE' } },
    outputSerialization: { CSV: { FieldDelimiter: ',' } },
  }
  const select = { expression: 'select * from S3Object', expressionType: 'SQL', ...formats }
  await attempt('selectObjectContent', async () =>
    String((await client.selectObjectContent(B, 'a.txt', select)).getRecords()),
  )
}

async function uploads() {
  const begin = async (key) =>
    (
      await attempt('initiateNewMultipartUpload', async () => ({
        uploadId: await client.initiateNewMultipartUpload(B, key, {}),
      }))
    ).uploadId
  const uploadID = await begin('upload')
  await attempt('findUploadId', async () => (await client.findUploadId(B, 'upload')) === uploadID)
  const part = {
    bucketName: B,
    objectName: 'upload',
    uploadID,
    partNumber: 1,
    headers: { 'x-amz-copy-source': `${B}/a.txt` },
  }
  const { etag } = await call('uploadPart', part, '')
  await call('listParts', B, 'upload', uploadID)
  await call('listIncompleteUploads', B, 'upload', true)
  await call('listIncompleteUploads: prefix', B, 'up', true)
  await call('completeMultipartUpload: wrong part', B, 'upload', uploadID, [{ part: 2, etag }])
  await call('completeMultipartUpload', B, 'upload', uploadID, [{ part: 1, etag }])
  await call('abortMultipartUpload', B, 'aborted', await begin('aborted'))
  await begin('removed')
  await call('removeIncompleteUpload', B, 'removed')
  await call('listIncompleteUploads: none', B, '', true)
}

async function configuration(kind, value, remove = `removeBucket${kind}`) {
  await call(`getBucket${kind}: unset`, B)
  await call(`setBucket${kind}`, B, value)
  await call(`getBucket${kind}`, B)
  if (remove !== null) await call(remove, B)
}

async function configurations() {
  const read = {
    Effect: 'Allow',
    Principal: { AWS: ['*'] },
    Action: ['s3:GetObject'],
    Resource: [`arn:aws:s3:::${B}/*`],
  }
  await configuration('Policy', JSON.stringify({ Version: '2012-10-17', Statement: [read] }), null)
  await call('setBucketPolicy: empty', B, '')
  await configuration('Tagging', { team: 'a' })
  await configuration('Encryption', undefined)
  await configuration('Lifecycle', {
    Rule: [{ ID: 'old', Status: 'Enabled', Filter: { Prefix: '' }, Expiration: { Days: 3 } }],
  })
  await configuration('Notification', new minio.NotificationConfig(), 'removeAllBucketNotification')
  const rules = [{ ID: 'all', Status: 'Enabled', Destination: { Bucket: 'arn:aws:s3:::elsewhere' } }]
  await configuration('Replication', { role: 'role', rules })
  await configuration('Versioning', { Status: 'Enabled' }, null)
}

async function versions() {
  await call('removeObject', B, 'a.txt')
  await call('listObjects: versions', B, 'a.', true, { IncludeVersion: true })
  await call('setObjectLockConfig', LOCKED, { mode: 'GOVERNANCE', unit: 'Days', validity: 1 })
  await call('getObjectLockConfig', LOCKED)
  const { versionId } = await call('putObject: locked', LOCKED, 'kept', 'kept')
  await call('setObjectLegalHold', LOCKED, 'kept', { status: 'OFF' })
  await call('getObjectLegalHold', LOCKED, 'kept')
  await call('putObjectRetention', LOCKED, 'kept', { mode: 'GOVERNANCE', retainUntilDate: LATER, versionId })
  await call('getObjectRetention', LOCKED, 'kept')
  await call('removeObject: bypass', LOCKED, 'kept', { versionId, governanceBypass: true })
  await call('removeObject: force', B, 'dir/', { forceDelete: true })
  await attempt('listenBucketNotification', listen)
  const left = await client.listObjects(B, '', true, { IncludeVersion: true }).toArray()
  await call(
    'removeObjects',
    B,
    left.map(({ name, versionId }) => ({ name, versionId: String(versionId) })),
  )
  await call('removeBucket', B)
}

async function main() {
  const classes = [minio.Client.prototype, Object.getPrototypeOf(minio.Client.prototype)]
  print({ methods: classes.flatMap(Object.getOwnPropertyNames).filter((name) => !LOCAL.test(name)) })
  for (const calls of [objects, uploads, configurations, versions]) await calls()
  // The stopped listener keeps its connection.
  process.stdout.write('', () => process.exit(0))
}

void main()
