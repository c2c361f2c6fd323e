/** Errors of operations on objects and uploads. error-case.ts says how to add one. */
import { signedRequest } from '../../support/raw-http.ts'
import { formOf, signedFields } from '../../support/upload-form.ts'
import { aclErrors } from './bucket-errors.ts'
import {
  BUCKET,
  type ErrorCase,
  type ErrorTable,
  KEY,
  LOCKED,
  type Request,
  type Sent,
  VERSIONED,
} from './error-case.ts'
import { md5, REGION } from './world.ts'

const otherXml: ErrorCase = ['MalformedXML', 400, 'the document is not the one of this operation', { body: '<Other/>' }]
const noKey = (sent: Sent = {}): ErrorCase => ['NoSuchKey', 404, 'the object does not exist', { ...sent, key: 'none' }]
const noUpload = (sent: Sent = {}): ErrorCase => [
  'NoSuchUpload',
  404,
  'the upload does not exist, was completed or aborted, or is of another key',
  { ...sent, query: { uploadId: UNKNOWN_ID } },
]

/** With a request that needs nothing of the world. */
type PlainCase = readonly [code: string, status: number, cause: string, sent: Sent]

/** Of an upload or a version. */
const UNKNOWN_ID = '0'.repeat(32)
const CRC32 = 'x-amz-checksum-crc32'
const SSE = 'x-amz-server-side-encryption'
const customerKey = {
  [`${SSE}-customer-algorithm`]: 'AES256',
  [`${SSE}-customer-key`]: Buffer.alloc(32).toString('base64'),
  [`${SSE}-customer-key-md5`]: md5(Buffer.alloc(32)),
}
const isMarker = (sent: Sent = {}): ErrorCase => [
  'MethodNotAllowed',
  405,
  'the version is a delete marker',
  ({ markerId }) => ({ ...sent, bucket: VERSIONED, query: { versionId: markerId } }),
]
const wrongVersionId = (sent: Sent = {}): ErrorCase => [
  'InvalidArgument',
  400,
  '`versionId` is no version id',
  { ...sent, query: { versionId: 'a' } },
]
const noVersion = (sent: Sent = {}): ErrorCase => [
  'NoSuchVersion',
  404,
  'the version does not exist',
  { ...sent, bucket: VERSIONED, query: { versionId: UNKNOWN_ID } },
]
const noLock = (sent: Sent = {}): ErrorCase => ['InvalidRequest', 400, 'the bucket has no Object Lock', sent]

const readErrors: readonly ErrorCase[] = [
  noKey(),
  noVersion(),
  wrongVersionId(),
  isMarker(),
  [
    'AccessDenied',
    403,
    'the object does not exist, and the caller may not list the bucket',
    { as: 'stranger', key: 'none' },
  ],
  [
    'NotModified',
    304,
    'If-None-Match names its ETag, or If-Modified-Since a later time',
    { headers: { 'if-none-match': '*', 'if-modified-since': new Date().toUTCString() } },
  ],
  ['PreconditionFailed', 412, 'If-Match or If-Unmodified-Since does not hold', { headers: { 'if-match': '"other"' } }],
  ['InvalidRange', 416, 'the range begins after the end', { headers: { range: 'bytes=9-' } }],
  ['InvalidPartNumber', 416, 'the object has fewer parts', { query: { partNumber: '2' } }],
  ['InvalidArgument', 400, '`partNumber` is not between 1 and 10,000', { query: { partNumber: '0' } }],
  [
    'InvalidRequest',
    400,
    'both a range and a part are asked for',
    { query: { partNumber: '1' }, headers: { range: 'bytes=0-' } },
  ],
  ['InvalidRequest', 400, 'a key is given (SSE-C), and the object has none', { headers: customerKey }],
]

/** What the headers of a new object can have wrong. */
const newObjectErrors: readonly PlainCase[] = [
  ['MetadataTooLarge', 400, 'the user metadata has more than 2 KiB', { headers: { 'x-amz-meta-a': 'x'.repeat(2048) } }],
  [
    'InvalidStorageClass',
    400,
    'the storage class does not exist, or is an archive',
    { headers: { 'x-amz-storage-class': 'GLACIER' } },
  ],
  [
    'InvalidTag',
    400,
    'a tag is too long, or has characters that tags cannot have',
    { headers: { 'x-amz-tagging': 'a=%3C' } },
  ],
  [
    'BadRequest',
    400,
    'there are more than 10 tags',
    { headers: { 'x-amz-tagging': Array.from({ length: 11 }, (_, at) => `a${at}=`).join('&') } },
  ],
  ['InvalidArgument', 400, 'two tags have the same key', { headers: { 'x-amz-tagging': 'a=1&a=2' } }],
  [
    'InvalidRedirectLocation',
    400,
    'the redirect leads neither to a path nor to http',
    { headers: { 'x-amz-website-redirect-location': 'ftp://a' } },
  ],
  [
    'AccessControlListNotSupported',
    400,
    'an ACL is given, and the ownership of the bucket allows none',
    { headers: { 'x-amz-acl': 'public-read' } },
  ],
  [
    'InvalidRequest',
    400,
    'a lock is given, and the bucket has no Object Lock',
    { headers: { 'x-amz-object-lock-legal-hold': 'ON' } },
  ],
  [
    'InvalidArgument',
    400,
    'the mode of the lock is given without its date',
    { headers: { 'x-amz-object-lock-mode': 'GOVERNANCE' } },
  ],
  [
    'InvalidArgument',
    400,
    'the date of the lock has passed',
    {
      headers: {
        'x-amz-object-lock-mode': 'GOVERNANCE',
        'x-amz-object-lock-retain-until-date': '2000-01-01T00:00:00Z',
      },
    },
  ],
  ['InvalidArgument', 400, 'there is no such encryption', { headers: { [SSE]: 'DES' } }],
  [
    'InvalidArgument',
    400,
    'the key for SSE-C is not the one that its MD5 is of',
    { headers: { ...customerKey, [`${SSE}-customer-key-md5`]: md5('') } },
  ],
  [
    'InvalidArgument',
    400,
    'the key for SSE-C has not 32 bytes',
    { headers: { ...customerKey, [`${SSE}-customer-key`]: 'YQ==' } },
  ],
  ['InvalidArgument', 400, 'SSE-C and another encryption are given', { headers: { ...customerKey, [SSE]: 'AES256' } }],
  [
    'InvalidEncryptionAlgorithmError',
    400,
    'the algorithm of SSE-C is not AES256',
    { headers: { ...customerKey, [`${SSE}-customer-algorithm`]: 'DES' } },
  ],
  ['NotImplemented', 501, 'the encryption is `aws:kms:dsse`', { headers: { [SSE]: 'aws:kms:dsse' } }],
  [
    'KMS.NotFoundException',
    400,
    'there is no such KMS key',
    { headers: { [SSE]: 'aws:kms', [`${SSE}-aws-kms-key-id`]: 'none' } },
  ],
]

const bodyErrors: readonly ErrorCase[] = [
  [
    'BadDigest',
    400,
    'the body does not match Content-MD5 or its checksum',
    { headers: { [CRC32]: 'AAAAAA==' }, body: 'x' },
  ],
  ['InvalidDigest', 400, 'Content-MD5 is not the base64 of an MD5', { headers: { 'content-md5': 'a' }, body: 'x' }],
  ['InvalidRequest', 400, 'a checksum has not the form of one', { headers: { [CRC32]: 'a' }, body: 'x' }],
  ['EntityTooLarge', 400, 'the body has more than 5 GiB', { headers: { 'content-length': String(5 * 1024 ** 3 + 1) } }],
]

const writeConditionErrors: readonly ErrorCase[] = [
  [
    'PreconditionFailed',
    412,
    'If-None-Match is `*` and the key exists, or the object has not the ETag of If-Match',
    { headers: { 'if-none-match': '*' } },
  ],
  [
    'NoSuchKey',
    404,
    'If-Match is given, and the object does not exist',
    { key: 'none', headers: { 'if-match': '"a"' } },
  ],
  ['NotImplemented', 501, 'If-None-Match names an ETag', { headers: { 'if-none-match': '"a"' } }],
]

const from = (source: string, more: Record<string, string> = {}) => ({
  headers: { 'x-amz-copy-source': source, ...more },
})
const sourceErrors: readonly PlainCase[] = [
  ['NoSuchKey', 404, 'the source does not exist', from(`/${BUCKET}/none`)],
  ['NoSuchBucket', 404, 'the bucket of the source does not exist', from('/errors-none/a')],
  [
    'NoSuchVersion',
    404,
    'the version of the source does not exist',
    from(`/${VERSIONED}/${KEY}?versionId=${UNKNOWN_ID}`),
  ],
  ['InvalidArgument', 400, 'the source has no key, or is not percent-encoded UTF-8', from(`/${BUCKET}/%ff`)],
  [
    'PreconditionFailed',
    412,
    'a condition on the source does not hold',
    from(`/${BUCKET}/${KEY}`, { 'x-amz-copy-source-if-match': '"other"' }),
  ],
]

const offset = (bytes: string, more: Record<string, string> = {}): Sent => ({
  headers: { 'x-amz-write-offset-bytes': bytes, ...more },
  body: 'x',
})
const rename = (source: string, more: Record<string, string> = {}): Sent => ({
  key: 'renamed',
  headers: { 'x-amz-rename-source': source, ...more },
})

const toCopy = ([code, status, cause, sent]: PlainCase): ErrorCase => [
  code,
  status,
  cause,
  { ...sent, key: 'copy', headers: { 'x-amz-tagging-directive': 'REPLACE', ...sent.headers } },
]

interface FormOptions {
  /** @default exactly the fields */
  conditions?: unknown[]
  /** Fields that the policy does not know. */
  more?: Record<string, string>
  bucket?: string
  by?: 'owner' | 'stranger'
}

/** A form with a signed policy that allows these fields. */
const form =
  (
    fields: Record<string, string>,
    { conditions, more = {}, bucket = BUCKET, by = 'owner' }: FormOptions = {},
  ): Request =>
  async ({ apps }) => {
    const signed = signedFields(fields, {
      credentials: apps[by],
      bucket,
      region: REGION,
      ...(conditions === undefined ? {} : { conditions }),
    })
    const request = new Response(formOf({ ...signed, ...more }, 'x'))
    return {
      as: 'anonymous',
      bucket,
      digest: false,
      headers: { 'content-type': request.headers.get('content-type')! },
      body: await request.bytes(),
    }
  }

const TAGGING = '<Tagging><TagSet/></Tagging>'
const tagTwice = '<Tagging><TagSet><Tag><Key>a</Key><Value/></Tag><Tag><Key>a</Key><Value/></Tag></TagSet></Tagging>'
const retention = (mode: string, year: number): string =>
  `<Retention><Mode>${mode}</Mode><RetainUntilDate>${year}-01-01T00:00:00Z</RetainUntilDate></Retention>`
const HOLD = '<LegalHold><Status>ON</Status></LegalHold>'

const complete = (...parts: readonly (readonly [number: number, etag: string])[]): string =>
  `<CompleteMultipartUpload>${parts.map(([number, etag]) => `<Part><PartNumber>${number}</PartNumber><ETag>${etag}</ETag></Part>`).join('')}</CompleteMultipartUpload>`
const wrongPart: ErrorCase = [
  'InvalidArgument',
  400,
  '`partNumber` is not between 1 and 10,000',
  { query: { partNumber: '10001' } },
]

export const objectErrors: ErrorTable = {
  GetObject: readErrors,
  HeadObject: readErrors,
  GetObjectAttributes: [
    noKey({ headers: { 'x-amz-object-attributes': 'ETag' } }),
    noVersion({ headers: { 'x-amz-object-attributes': 'ETag' } }),
    isMarker({ headers: { 'x-amz-object-attributes': 'ETag' } }),
    ['InvalidRequest', 400, 'no attribute is asked for', {}],
    ['InvalidArgument', 400, 'there is no such attribute', { headers: { 'x-amz-object-attributes': 'Colour' } }],
  ],

  PutObject: [
    ...bodyErrors,
    ...newObjectErrors,
    ...writeConditionErrors,
    [
      'InvalidArgument',
      400,
      'the header `x-anvil-replica` is invalid',
      { headers: { 'x-anvil-replica': 'modified=now' } },
    ],
    ['InvalidArgument', 400, '`versionId` is given', { query: { versionId: 'null' } }],
    ['InvalidWriteOffset', 400, 'an append does not begin where the object ends', offset('9')],
    ['InvalidArgument', 400, 'the write offset is no number', offset('-1')],
    [
      'InvalidRequest',
      400,
      'an append has no body, or brings metadata, tags or another checksum algorithm than the object has',
      offset('1', { 'x-amz-meta-a': 'b' }),
    ],
    [
      'EncryptionTypeMismatch',
      400,
      'an append asks for another encryption than the object has',
      offset('1', { [SSE]: 'AES256' }),
    ],
    [
      'InvalidBucketState',
      409,
      'an append, and the bucket has, or had, versioning',
      { ...offset('0'), bucket: VERSIONED },
    ],
  ],
  PostObject: [
    ['PreconditionFailed', 412, 'the body is no form', { as: 'anonymous', body: 'x' }],
    ['NoSuchBucket', 404, 'the bucket does not exist', form({ key: 'a' }, { bucket: 'errors-none' })],
    ['AccessDenied', 403, 'who signed the policy may not write the object', form({ key: 'a' }, { by: 'stranger' })],
    [
      'AccessDenied',
      403,
      'the policy does not allow a field, or has expired',
      form({ key: 'a' }, { more: { 'x-amz-meta-a': 'b' } }),
    ],
    [
      'SignatureDoesNotMatch',
      403,
      'the policy has another signature',
      form({ key: 'a' }, { more: { 'x-amz-signature': '0' } }),
    ],
    [
      'InvalidPolicyDocument',
      400,
      'the policy has a condition that does not exist',
      form({ key: 'a' }, { conditions: [['like', '$key', 'a']] }),
    ],
    ['InvalidArgument', 400, 'the form has no key', form({})],
    [
      'EntityTooSmall',
      400,
      'the policy asks for a larger file',
      form({ key: 'a' }, { conditions: [{ key: 'a' }, ['content-length-range', 2, 3]] }),
    ],
    [
      'EntityTooLarge',
      400,
      'the policy asks for a smaller file',
      form({ key: 'a' }, { conditions: [{ key: 'a' }, ['content-length-range', 0, 0]] }),
    ],
    [
      'MaxPostPreDataLengthExceeded',
      400,
      'the fields before the file have more than 20 KiB',
      form({ key: 'a', 'x-amz-meta-a': 'x'.repeat(20_480) }),
    ],
    ['BadDigest', 400, 'the file does not match its checksum', form({ key: 'a', [CRC32]: 'AAAAAA==' })],
  ],
  CopyObject: [
    ...sourceErrors.map(toCopy),
    ['InvalidRequest', 400, 'the object is copied to itself, and nothing changes', {}],
    [
      'NotImplemented',
      501,
      'a write offset is given: only PutObject appends',
      { key: 'copy', headers: { 'x-amz-write-offset-bytes': '0' } },
    ],
    [
      'InvalidArgument',
      400,
      'a directive is neither COPY nor REPLACE',
      { headers: { 'x-amz-metadata-directive': 'MERGE' } },
    ],
    ...newObjectErrors.map(toCopy),
  ],
  RenameObject: [
    ['NoSuchKey', 404, 'the object does not exist', rename('none')],
    ['InvalidArgument', 400, 'no object is named, or the client token has not the form of one', rename('')],
    ['InvalidRequest', 400, 'a name ends with a slash', rename('folder/')],
    [
      'PreconditionFailed',
      412,
      'a condition on one of the names does not hold',
      rename(KEY, { 'x-amz-rename-source-if-match': '"other"' }),
    ],
    ['InvalidBucketState', 409, 'the bucket has, or had, versioning', { ...rename(KEY), bucket: VERSIONED }],
    [
      'IdempotencyParameterMismatch',
      400,
      'the client token was used for another rename',
      async ({ node, apps }) => {
        const token = { 'x-amz-client-token': 'once' }
        // The object keeps its name.
        await signedRequest(node.port, apps.owner, {
          method: 'PUT',
          path: `/${BUCKET}/${KEY}`,
          region: REGION,
          query: { renameObject: '' },
          headers: { 'x-amz-rename-source': KEY, ...token },
        })
        return rename(KEY, token)
      },
    ],
  ],
  DeleteObject: [
    wrongVersionId(),
    [
      'PreconditionFailed',
      412,
      'the object has not the ETag, size or time that is asked for',
      { headers: { 'x-amz-if-match-size': '9' } },
    ],
    [
      'NoSuchKey',
      404,
      'If-Match is given, and the object does not exist',
      { key: 'none', headers: { 'if-match': '"a"' } },
    ],
    [
      'InvalidArgument',
      400,
      'the size or time of a condition has not the form of one',
      { headers: { 'x-amz-if-match-last-modified-time': 'yesterday' } },
    ],
    [
      'NotImplemented',
      501,
      'a condition on size or time, with the id of a version',
      ({ lockedId }) => ({ bucket: LOCKED, query: { versionId: lockedId }, headers: { 'x-amz-if-match-size': '1' } }),
    ],
    [
      'AccessDenied',
      403,
      'a retention or legal hold protects the version',
      ({ lockedId }) => ({ bucket: LOCKED, query: { versionId: lockedId } }),
    ],
  ],

  GetObjectTagging: [noKey(), noVersion(), isMarker()],
  PutObjectTagging: [
    noKey({ body: TAGGING }),
    isMarker({ body: TAGGING }),
    otherXml,
    ['InvalidTag', 400, 'two tags have the same key', { body: tagTwice }],
  ],
  DeleteObjectTagging: [noKey(), isMarker()],
  GetObjectAcl: [noKey(), isMarker()],
  PutObjectAcl: [noKey({ headers: { 'x-amz-acl': 'private' } }), ...aclErrors],

  GetObjectRetention: [
    noKey({ bucket: LOCKED }),
    noLock(),
    ['NoSuchObjectLockConfiguration', 404, 'the object has no retention', { bucket: LOCKED, key: 'free' }],
  ],
  PutObjectRetention: [
    noKey({ bucket: LOCKED, body: retention('GOVERNANCE', 2100) }),
    noLock({ body: retention('GOVERNANCE', 2100) }),
    otherXml,
    ['InvalidArgument', 400, 'the date has passed', { bucket: LOCKED, body: retention('GOVERNANCE', 2000) }],
    [
      'AccessDenied',
      403,
      'compliance retention would become weaker',
      { bucket: LOCKED, body: retention('GOVERNANCE', 2100) },
    ],
    [
      'InvalidRequest',
      400,
      'neither Content-MD5 nor a checksum is given',
      { bucket: LOCKED, digest: false, body: retention('COMPLIANCE', 2100) },
    ],
  ],
  GetObjectLegalHold: [noKey({ bucket: LOCKED }), noLock()],
  PutObjectLegalHold: [
    noKey({ bucket: LOCKED, body: HOLD }),
    noLock({ body: HOLD }),
    otherXml,
    [
      'InvalidRequest',
      400,
      'neither Content-MD5 nor a checksum is given',
      { bucket: LOCKED, digest: false, body: HOLD },
    ],
  ],

  CreateMultipartUpload: [
    ...newObjectErrors,
    ['InvalidRequest', 400, 'there is no such checksum algorithm', { headers: { 'x-amz-checksum-algorithm': 'CRC8' } }],
    [
      'InvalidRequest',
      400,
      'the checksum algorithm does not have the checksum type',
      { headers: { 'x-amz-checksum-algorithm': 'SHA256', 'x-amz-checksum-type': 'FULL_OBJECT' } },
    ],
  ],
  UploadPart: [noUpload({ body: 'x' }), wrongPart, ...bodyErrors],
  UploadPartCopy: [
    noUpload(),
    wrongPart,
    ...sourceErrors,
    [
      'InvalidArgument',
      400,
      'the range is not `bytes=first-last`, or ends after the source',
      from(`/${BUCKET}/${KEY}`, { 'x-amz-copy-source-range': 'bytes=0-9' }),
    ],
  ],
  ListParts: [noUpload(), ['InvalidArgument', 400, '`max-parts` is no number', { query: { 'max-parts': 'many' } }]],
  CompleteMultipartUpload: [
    noUpload({ body: complete([1, 'a']) }),
    otherXml,
    ['MalformedXML', 400, 'no part is named', { body: complete() }],
    [
      'InvalidArgument',
      400,
      'a part has several checksums, or one that has not the form of one',
      { body: complete([1, 'a']).replace('</Part>', '<ChecksumCRC32>a</ChecksumCRC32></Part>') },
    ],
    ['InvalidPart', 400, 'a part does not exist, or has another ETag', { body: complete([1, 'other']) }],
    [
      'InvalidPartOrder',
      400,
      'the parts are not in ascending order',
      ({ partEtag }) => ({ body: complete([2, partEtag], [1, partEtag]) }),
    ],
    [
      'EntityTooSmall',
      400,
      'a part before the last one has less than 5 MiB',
      ({ partEtag }) => ({ body: complete([1, partEtag], [2, partEtag]) }),
    ],
    [
      'InvalidRequest',
      400,
      '`x-amz-mp-object-size` is not the size of the parts',
      ({ partEtag }) => ({ body: complete([1, partEtag]), headers: { 'x-amz-mp-object-size': '2' } }),
    ],
    [
      'PreconditionFailed',
      412,
      'If-None-Match is `*` and the key exists, or the object has not the ETag of If-Match',
      ({ partEtag }) => ({ body: complete([1, partEtag]), headers: { 'if-none-match': '*' } }),
    ],
  ],
  AbortMultipartUpload: [
    noUpload(),
    [
      'PreconditionFailed',
      412,
      'the upload was not initiated at the time that is asked for',
      { headers: { 'x-amz-if-match-initiated-time': 'Sat, 01 Jan 2000 00:00:00 GMT' } },
    ],
  ],
}
