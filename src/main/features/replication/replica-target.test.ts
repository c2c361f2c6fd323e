/** A store that calls itself AmazonS3, but refuses bodies with a checksum at their end, as Ceph 16 does. */
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { after, before, test } from 'node:test'
import type { ObjectHead } from '../../metadata/contract.ts'
import type { ReplicaTarget } from './contract.ts'
import { replicaTarget } from './replica-target.ts'

const stored = new Map<string, string>()
let refused = 0
let changes = (body: Buffer): Buffer => body
const server = createServer(
  (request, response) =>
    void buffer(request).then((sent) => {
      if (request.method === 'HEAD')
        return response.writeHead(200, { server: 'AmazonS3', 'content-length': 'in parts'.length }).end()
      if (request.headers['x-amz-trailer'] !== undefined) {
        refused++
        return response.writeHead(400).end('<Error><Code>XAmzContentSHA256Mismatch</Code></Error>')
      }
      const body = changes(sent)
      if (request.method === 'PUT')
        stored.set(request.url!, `${request.headers['content-encoding']} ${body.toString()}`)
      const completed = '<CompleteMultipartUploadResult><ETag>e</ETag></CompleteMultipartUploadResult>'
      const document = request.url!.includes('uploadId') ? completed : '<UploadId>u</UploadId>'
      return response.setHeader('etag', `"${hash('md5', body)}"`).end(document)
    }),
)
let target: ReplicaTarget
before(async () => {
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve))
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  target = replicaTarget({ endpoint, region: 'r', accessKey: 'a', secretKey: 's' }, 'old', {
    largestPut: 5,
    partBytes: 3,
  })
})
after(() => {
  server.closeAllConnections()
  server.close()
})

const put = (key: string, text: string): Promise<string | null> =>
  target.put({
    object: {
      key,
      size: text.length,
      headers: { 'content-encoding': 'gzip' },
      storageClass: 'STANDARD',
      userMetadata: {},
      tags: {},
      retention: null,
      legalHold: false,
      encryption: { kind: 'none' },
      versionId: null,
      modifiedMs: 1,
      etag: '',
    } as unknown as ObjectHead,
    rule: {},
    async *read(first, end) {
      await Promise.resolve()
      if (first < end) yield Buffer.from(text.slice(first, end))
    },
  })

test('it gets plain bodies, and its answers are compared with their MD5', async () => {
  assert.deepEqual([await put('a', 'text'), await put('empty', ''), await put('b', 'in parts')], [null, null, null])
  assert.deepEqual(
    [...stored],
    [
      ['/old/a', 'gzip text'],
      ['/old/empty', 'gzip '],
      ...['in ', 'par', 'ts'].map((part, i) => [`/old/b?partNumber=${i + 1}&uploadId=u`, `undefined ${part}`]),
    ],
  )
  assert.equal(refused, 1, 'it is asked only once')
  changes = (body) => body.subarray(1)
  await assert.rejects(put('a', 'text'), /has stored other bytes/)
  await assert.rejects(put('b', 'in parts'), /has stored other bytes/)
})
