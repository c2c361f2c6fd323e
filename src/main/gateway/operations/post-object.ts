/** Uploads of HTML forms: https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-HTTPPOSTForms.html */
import { AnvilError } from '../../../shared/errors.ts'
import { trimBlanks } from '../../../shared/s3/blanks.ts'
import type { BodySink, PutObjectResult } from '../../objects/contract.ts'
import { authenticateForm, requiredField } from '../auth/form.ts'
import { checkPolicy, type SizeRange } from '../auth/post-policy.ts'
import { invalidArgument, notImplemented } from '../../s3/errors.ts'
import { type Answer, emptyAnswer, xmlAnswer } from '../http/answer.ts'
import { FormReader, malformedForm } from '../http/form.ts'
import { isHeaderValue, RequestHeaders } from '../http/headers.ts'
import { isHeaderName } from '../../s3/object-headers.ts'
import { checkedKey } from '../request/address.ts'
import { parseBodyChecksum, parseContentMd5 } from '../request/checksum.ts'
import { withoutEmptyHeaders } from '../request/empty-headers.ts'
import { uriEncodePath } from '../../s3/percent.ts'
import { parseTagging, taggingHeader } from '../request/tags.ts'
import { parseXml } from '../../s3/xml/reader.ts'
import { checkedDocument } from '../../s3/xml/schema.ts'
import { element, s3Document } from '../../s3/xml/writer.ts'
import { quoted, urlOf } from './object-answer.ts'
import type { Call, Operation } from './operation.ts'
import { counted, parsePut, resultHeaders } from './put-object.ts'

/** With this field, MinIO stores the file under several keys. */
const FAN_OUT = 'x-minio-fanout-list'

export const postObject: Operation = {
  name: 'PostObject',
  adds: 'object',
  access: 's3:PutObject',
  authenticates: true,
  carriesBytes: true,
  async run(call) {
    const form = new FormReader(call.headers)
    await call.readUntil((chunk) => form.readFields(chunk))
    if (form.fileName === null) throw malformedForm()
    const fields = expanded(form.fields, form.fileName)
    const authentication = await authenticateForm(fields, call.signatures)
    if (fields.has(FAN_OUT)) throw notImplemented(`The field ${FAN_OUT}`)
    const policy = fields.get('policy')
    const size =
      policy === undefined
        ? anySize
        : checkPolicy(policy, new Map(fields).set('bucket', call.bucketName), call.signatures.nowMs)
    return call.runAs(authentication, keyOf(fields), headersOf(fields, call.headers), (upload) => {
      call.checkOwner('x-amz-expected-bucket-owner', upload.bucket)
      const { request, does } = parsePut(upload, {
        contentLength: -1,
        awsChunked: null,
        expectSha256: '',
        expectMd5: parseContentMd5(upload.headers),
        checksum: parseBodyChecksum(upload.headers, []),
      })
      return {
        does,
        async run() {
          const sink = counted(upload, request.body, await upload.store.putObject({ ...request, event: 'post' }))
          return answerTo(call, upload, fields, await upload.upload(fileSink(form, sink, size)))
        },
      }
    })
  },
}

const anySize: SizeRange = { min: 0, max: Number.POSITIVE_INFINITY }

/** Replaces `${filename}` in every field with the name of the uploaded file, without its folders. */
function expanded(fields: ReadonlyMap<string, string>, fileName: string): Map<string, string> {
  const name = fileName.replace(/^.*[/\\]/s, '')
  return new Map([...fields].map(([field, value]) => [field, value.replaceAll('${filename}', () => name)]))
}

/** Returns the object key from the form's field `key`. @throws S3Error InvalidArgument, KeyTooLongError */
function keyOf(fields: ReadonlyMap<string, string>): string {
  const key = requiredField(fields, 'key')
  if (key === '') throw invalidArgument('User key must have a length greater than 0.', 'key', key)
  return checkedKey(key)
}

/** These headers are taken from the HTTP request and never from form fields, because bucket policies check them. */
const OF_THE_REQUEST = ['if-match', 'if-none-match', 'referer', 'user-agent']

/**
 * Turns the fields of a form into the headers of a PutObject. The field `tagging` is XML, so it is converted.
 * @throws S3Error InvalidArgument, MalformedXML, InvalidTag
 */
function headersOf(fields: ReadonlyMap<string, string>, sent: RequestHeaders): RequestHeaders {
  const headers = RequestHeaders.of(
    OF_THE_REQUEST.flatMap((name) => sent.all(name).map((value) => [name, value] as const)),
  )
  for (const [field, value] of fields) {
    if (field === 'tagging') {
      const tagging = checkedDocument(parseXml(Buffer.from(value)), 'Tagging')
      headers.add('x-amz-tagging', taggingHeader(parseTagging(tagging, 'object')))
      continue
    }
    const name = field === 'acl' ? 'x-amz-acl' : field
    if (!/^(x-amz-|content-|cache-control$|expires$)/.test(name)) continue
    if (!isHeaderName(name) || !isHeaderValue(value))
      throw invalidArgument(`The field ${field} has characters that no header can have`, field, '')
    headers.add(name, trimBlanks(value))
  }
  return withoutEmptyHeaders(headers)
}

/** Returns a sink that takes the form's body and passes only the file to `sink`. It enforces the size limits. */
function fileSink<Result>(form: FormReader, sink: BodySink<Result>, { min, max }: SizeRange): BodySink<Result> {
  let size = 0
  return {
    write(chunk) {
      let more = true
      form.readFile(chunk, (bytes) => {
        size += bytes.length
        if (size > max)
          throw new AnvilError('EntityTooLarge', 'the policy allows less', { details: { proposed: size, max } })
        more = sink.write(bytes) && more
      })
      return more
    },
    drained: () => sink.drained(),
    async finish() {
      if (form.fileEnded && size >= min) return sink.finish()
      sink.abort()
      throw form.fileEnded
        ? new AnvilError('EntityTooSmall', 'the policy asks for more', { details: { proposed: size, minimum: min } })
        : malformedForm()
    },
    abort: () => {
      sink.abort()
    },
  }
}

function answerTo(
  { head, bucketName }: Call,
  { key }: Call,
  fields: ReadonlyMap<string, string>,
  result: PutObjectResult,
): Answer {
  const etag = quoted(result.etag)
  const redirect = URL.parse(fields.get('success_action_redirect') ?? fields.get('redirect') ?? '')
  if (redirect !== null && /^https?:$/.test(redirect.protocol)) {
    for (const [name, value] of Object.entries({ bucket: bucketName, key, etag }))
      redirect.searchParams.append(name, value)
    return emptyAnswer(303, [['Location', redirect.href], ...resultHeaders(result)])
  }
  const location = urlOf(head, `${head.rawPath.replace(/\/$/, '')}/${uriEncodePath(key)}`)
  const headers: Answer['headers'] = [['Location', location], ...resultHeaders(result)]
  const status = fields.get('success_action_status')
  if (status !== '201') return emptyAnswer(status === '200' ? 200 : 204, headers)
  return xmlAnswer(
    s3Document(
      'PostResponse',
      element('Location', location) + element('Bucket', bucketName) + element('Key', key) + element('ETag', etag),
    ),
    headers,
    201,
  )
}
