import assert from 'node:assert/strict'
import { test } from 'node:test'
import { S3_OPERATIONS } from './catalogue.ts'
import { S3Error } from '../s3/errors.ts'
import { RequestHeaders } from './http/headers.ts'
import { gatewayFeatures, operations } from '../features/gateway-features.ts'
import { coreOperations } from './operations/index.ts'
import type { Operation } from './operations/operation.ts'
import { Query } from './request/query.ts'
import { Router } from './router.ts'

const router = new Router([...coreOperations, ...gatewayFeatures().operations])
const noHeaders = new RequestHeaders()

/** `PUT /bucket/key?acl` -> the operation's name, or the code of the error. */
function answerTo(request: string, headers = noHeaders): string {
  const [, method, bucket = '', key = '', query = ''] = /^(\w+) \/([^/?]*)\/?([^?]*)\??(.*)$/.exec(request)!
  const found = router.find(method!, { bucket, key, virtualHost: false }, new Query(query), headers)
  return found instanceof S3Error ? found.code : found.name
}

test('every request of the catalogue is answered by its operation, or with NotImplemented', () => {
  const supported = new Set<string>(operations.map(({ name }) => name))
  for (const [name, request] of Object.entries(S3_OPERATIONS)) {
    const [method, path, header] = request.replace('*', '/').replaceAll('=*', '=x').split(' ')
    const answer = answerTo(`${method} ${path}`, RequestHeaders.of(header === undefined ? [] : [[header, 'x']]))
    assert.equal(answer, supported.has(name) ? name : 'NotImplemented', request)
  }
})

test('a write with a sub-resource is never the operation without one', () => {
  const plain = new Set(['CreateBucket', 'DeleteBucket', 'PostObject', 'PutObject', 'DeleteObject'])
  const subresources = new Set(
    Object.values(S3_OPERATIONS).flatMap((request) =>
      (/\?([^ ]+)/.exec(request)?.[1] ?? '').split('&').filter((name) => /^[^=]+$/.test(name)),
    ),
  )
  assert.ok(subresources.size > 30)
  for (const name of subresources) {
    for (const method of ['PUT', 'POST', 'DELETE']) {
      for (const path of ['/bucket', '/bucket/key'])
        assert.ok(!plain.has(answerTo(`${method} ${path}?${name}`)), `${method} ${path}?${name}`)
    }
  }
})

test('requests that are close to an operation', () => {
  const answers = {
    // Unknown parameters are ignored, and reads ignore sub-resources that only writes have.
    'GET /bucket/key?x-id=GetObject&partNumber=1&versionId=null': 'GetObject',
    'PUT /bucket/key?x=y': 'PutObject',
    'HEAD /bucket/key?acl': 'HeadObject',
    'GET /bucket?delete': 'ListObjects',
    'GET /bucket?list-type=1': 'ListObjects',
    'GET /bucket?id=1': 'ListObjects',
    'OPTIONS /bucket/key?uploads': 'PreflightRequest',
    'PATCH /bucket/key': 'MethodNotAllowed',
    'POST /': 'MethodNotAllowed',
    'POST /bucket/key': 'MethodNotAllowed',
    'DELETE /bucket?location': 'MethodNotAllowed',
    'PUT /bucket/key?uploadId=1': 'InvalidArgument',
    'PUT /bucket/key?partNumber=1': 'InvalidArgument',
    'DELETE /bucket?encryption&lifecycle': 'InvalidArgument',
    'GET //key': 'InvalidBucketName',
  }
  for (const [request, answer] of Object.entries(answers)) assert.equal(answerTo(request), answer, request)
})

test("MinIO's operations take only requests that are no special operation of S3", () => {
  const extract = (value: string, ...more: [string, string][]): RequestHeaders =>
    RequestHeaders.of([['X-Amz-Meta-Snowball-Auto-Extract', value], ...more])
  assert.equal(answerTo('GET /bucket?events=a&events=b&prefix='), 'ListenBucketNotification')
  assert.equal(answerTo('GET /?events=a'), 'ListenNotification')
  assert.equal(answerTo('GET /bucket?events=a&list-type=2'), 'ListObjectsV2')
  assert.equal(answerTo('PUT /bucket/key?events=a'), 'PutObject')
  assert.equal(answerTo('PUT /bucket/key', extract('True')), 'PutObjectExtract')
  assert.equal(answerTo('PUT /bucket/key', extract('false')), 'PutObject')
  assert.equal(answerTo('PUT /bucket/key', extract('true', ['x-amz-copy-source', 'a/b'])), 'CopyObject')
  assert.equal(answerTo('PUT /bucket/key?partNumber=1&uploadId=1', extract('true')), 'UploadPart')
})

test("the requests of MinIO's replication have operations of their own", () => {
  const answerWith = (request: string, ...names: string[]): string =>
    answerTo(request, RequestHeaders.of([...names, 'x-minio-source-replication-request'].map((name) => [name, 'true'])))
  assert.equal(answerWith('PUT /bucket/key?versionId=null'), 'PutReplica')
  assert.equal(answerWith('PUT /bucket/key?versionId=null', 'x-amz-meta-snowball-auto-extract'), 'PutReplica')
  assert.equal(answerWith('PUT /bucket/key?versionId=null', 'x-amz-copy-source'), 'UpdateReplica')
  assert.equal(answerWith('DELETE /bucket/key?versionId=null', 'x-minio-source-deletemarker'), 'PutReplicaMarker')
  assert.equal(answerWith('DELETE /bucket/key?versionId=null'), 'DeleteReplica')
  assert.equal(answerWith('PUT /bucket/key'), 'PutObject')
  assert.equal(answerWith('PUT /bucket/key?partNumber=1&uploadId=1'), 'UploadPart')
})

test('a table in which two operations answer the same request is refused', () => {
  const make = (catalogue: Record<string, string>) => () => new Router([], catalogue)
  assert.throws(make({ A: 'PUT /bucket?x', B: 'PUT /bucket?x' }), /can be the same request/)
  assert.throws(make({ A: 'PUT /bucket/key?x&a=1', B: 'PUT /bucket/key?x x-header' }), /can be the same request/)
  assert.throws(make({ A: 'OPTIONS *', B: 'OPTIONS /bucket' }), /can be the same request/)
  make({
    A: 'PUT /bucket?x',
    B: 'PUT /bucket?x&a=1',
    C: 'PUT /bucket/key?x',
    D: 'GET /bucket?x',
    E: 'PUT /bucket?x&y',
  })()
  const [operation] = operations as [Operation]
  assert.throws(() => new Router([operation, { ...operation }]), /same name/)
})
