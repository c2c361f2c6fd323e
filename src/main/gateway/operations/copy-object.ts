/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_CopyObject.html */
import { isMinioClient } from '../request/minio-client.ts'
import { AnvilError } from '../../../shared/errors.ts'
import type { ObjectHead } from '../../metadata/contract.ts'
import type { CopyObjectRequest, CopySource, PartCopyResult } from '../../objects/contract.ts'
import { invalidArgument, invalidRequest, notImplemented } from '../../s3/errors.ts'
import type { Answer } from '../http/answer.ts'
import { actionOn, type Intent } from '../permissions/intent.ts'
import { checksumElement, parseAlgorithm } from '../request/checksum.ts'
import { parseReadConditions, parseWriteCondition } from '../request/conditions.ts'
import { parseCopySource } from '../request/copy-source.ts'
import { encryptionHeaders, parseCustomerKey } from '../request/encryption.ts'
import { parseTaggingHeader } from '../request/tags.ts'
import { refuseUnsupported } from '../request/unsupported.ts'
import { versionText } from '../request/version-id.ts'
import { element, s3Document } from '../../s3/xml/writer.ts'
import { changeOrigin } from './event-origin.ts'
import { answerWhenDone, type LateResult } from './late-answer.ts'
import { parseNewObject } from './new-object.ts'
import {
  expirationHeader,
  hidingMissing,
  newVersionHeader,
  nullIfMissing,
  quoted,
  versionHeader,
} from './object-answer.ts'
import type { Call, Operation } from './operation.ts'

export const copyObject: Operation = {
  name: 'CopyObject',
  adds: 'object',
  carriesBytes: true,
  access: 's3:PutObject',
  async plan(call) {
    const { headers, bucket, key } = call
    refuseUnsupported(headers)
    const { source, read, name } = await copySource(call)
    const metadataDirective = directive(call, 'x-amz-metadata-directive')
    const keepsTags = directive(call, 'x-amz-tagging-directive') !== 'REPLACE'
    // Like S3, validate the metadata in the request even if the copy keeps the metadata of its source.
    const {
      object: { tags, acl, lock, encryption, ...given },
      settings,
    } = parseNewObject(call, keepsTags ? {} : parseTaggingHeader(headers))
    const algorithm = headers.get('x-amz-checksum-algorithm')
    const request: CopyObjectRequest = {
      source: { ...source, admit },
      bucket,
      key,
      acl,
      lock,
      encryption,
      tags: keepsTags ? undefined : tags,
      replace: metadataDirective === 'REPLACE' ? given : null,
      storageClass: settings.storageClass ?? null,
      redirectLocation: settings.redirectLocation,
      checksumAlgorithm: algorithm === undefined ? null : parseAlgorithm(algorithm, 'x-amz-checksum-algorithm'),
      condition: parseWriteCondition(headers),
      origin: changeOrigin(call),
    }
    function admit(object: ObjectHead): void {
      call.permissions.confirm(read, object)
      if (keepsTags) demandTags(call, read, object)
      // Reserve quota for the copy. A copy onto itself needs none, unless the bucket keeps the old version.
      if (!isOntoItself(request) || bucket.configuration.versioning !== undefined) call.reserve(object.size)
    }
    const inherited = async (): Promise<{ tags: ObjectHead['tags'] }[]> => {
      if (!keepsTags || source.bucket.region !== call.region) return []
      const object = await call.store.of(source.bucket).describeObject(source).catch(nullIfMissing)
      return object === null ? [] : [{ tags: object.tags }]
    }
    return {
      does: {
        ...settings,
        condition: request.condition,
        createsObject: true,
        copy: { source: name, metadataDirective },
        inherited,
      },
      also: [read],
      run: () => copy(call, request),
    }
  },
}

/** Checks that the caller may read the source's tags and set them on the copy, because the copy inherits them. */
function demandTags({ permissions, intent }: Call, read: Intent, object: ObjectHead): void {
  const action = actionOn(read.bucket, read.versionId, 's3:GetObjectTagging', 's3:GetObjectVersionTagging')
  const mayRead = Object.keys(object.tags).length === 0 || permissions.allows({ ...read, action }, object)
  if (!mayRead || !permissions.allowsWith(intent, [{ tags: object.tags }])) {
    throw new AnvilError('AccessDenied', 'the caller may not copy the tags of the source')
  }
}

function copy(call: Call, request: CopyObjectRequest): Promise<Answer> {
  const { source, key, replace, storageClass, redirectLocation, encryption } = request
  checkSource(call, source)
  if (
    isOntoItself(request) &&
    replace === null &&
    storageClass === null &&
    redirectLocation === undefined &&
    encryption.kind === 'bucket-default'
  ) {
    throw invalidRequest(
      'This copy request is illegal because it is trying to copy an object to itself without changing the ' +
        "object's metadata, storage class, website redirect location or encryption attributes.",
    )
  }
  const work = call.store.copyObject(request).catch(hidingMissing(call, source.bucket, source.key))
  return answerWhenDone(
    call,
    work.then((result) => {
      const { document, headers: more = [] } = copyDocument(call, 'CopyObjectResult', source, result)
      // minio-js reads the ETag from a header.
      if (isMinioClient(call.headers)) more.push(['ETag', quoted(result.etag)])
      return {
        document,
        headers: [...newVersionHeader(result.versionId), ...expirationHeader(call, { key, ...result }), ...more],
      }
    }),
  )
}

const isOntoItself = ({ source, bucket, key }: CopyObjectRequest): boolean =>
  source.bucket.id === bucket.id && source.key === key && source.versionId === undefined

/**
 * Parses the source of a copy from the headers. In the result, `read` describes the read of the source for the
 * permission check, and `name` is the value of the policy condition key s3:x-amz-copy-source. @throws S3Error
 */
export async function copySource(call: Call): Promise<{ source: CopySource; read: Intent; name: string }> {
  const { headers } = call
  const { bucket: bucketName, key, versionId } = parseCopySource(headers.get('x-amz-copy-source') ?? '')
  const bucket = await call.bucketNamed(bucketName)
  const operation = call.query.has('partNumber') ? 'REST.COPY.PART_GET' : 'REST.COPY.OBJECT_GET'
  call.logAccess(bucket, { operation, key, versionId: versionId === undefined ? '' : versionText(versionId) })
  return {
    source: {
      bucket,
      key,
      versionId,
      conditions: parseReadConditions(headers, 'x-amz-copy-source-'),
      readKey: parseCustomerKey(call.head, true),
      requestId: call.tracedId,
    },
    read: { action: actionOn(bucket, versionId, 's3:GetObject', 's3:GetObjectVersion'), bucket, key, versionId },
    name: `${bucketName}/${key}`,
  }
}

/**
 * Checks that the source bucket of a copy has the owner that the client expects, and is in this region.
 *
 * @throws S3Error AccessDenied, NotImplemented
 */
export function checkSource(call: Call, { bucket }: CopySource): void {
  call.checkOwner('x-amz-source-expected-bucket-owner', bucket)
  if (bucket.region !== call.region) throw notImplemented(`a copy from a bucket of another region (${bucket.region})`)
}

export function copyDocument(
  call: Call,
  root: 'CopyObjectResult' | 'CopyPartResult',
  source: CopySource,
  result: PartCopyResult,
): LateResult {
  const { etag, modifiedMs, checksum, encryption, sourceVersionId } = result
  return {
    document: s3Document(
      root,
      element('LastModified', call.listedTime(modifiedMs)) +
        element('ETag', quoted(etag)) +
        (checksum === null ? '' : element(checksumElement(checksum.algorithm), checksum.value)) +
        (checksum === null || root === 'CopyPartResult' ? '' : element('ChecksumType', checksum.type)),
    ),
    headers: [
      ...versionHeader(source.bucket, sourceVersionId, 'x-amz-copy-source-version-id'),
      ...encryptionHeaders(encryption),
    ],
  }
}

/**
 * Parses a header that says whether a copy keeps (COPY) or replaces (REPLACE) the metadata or tags of its source.
 *
 * @throws S3Error InvalidArgument
 */
function directive(call: Call, header: string): 'COPY' | 'REPLACE' | undefined {
  const text = call.headers.get(header)
  if (text !== undefined && text !== 'COPY' && text !== 'REPLACE')
    throw invalidArgument('Unknown metadata directive.', header, text)
  return text
}
