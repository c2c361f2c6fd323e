/** `mc admin trace`: the live trace of the region, as one JSON object for each request. */
import { unescape } from 'node:querystring'
import { setTimeout as sleep } from 'node:timers/promises'
import { MIB } from '../../../shared/limits.ts'
import { shown } from '../../../shared/text/controls.ts'
import { spentText, type TraceFilter, type TraceLine } from '../../../shared/trace/lines.ts'
import { TraceReader } from '../../../shared/trace/reader.ts'
import { isOperator, notAnOperator } from '../../directory/operators.ts'
import type { MinioAdminRequest } from '../../gateway/features.ts'
import { userHolder } from '../../gateway/holder.ts'
import { S3Error } from '../../s3/errors.ts'
import type { EventStream } from '../listening/event-stream.ts'
import type { AdminCall, AdminRoutes } from './call.ts'
import { invalid } from './fields.ts'

const OPERATION = 'TakeTrace'
const PING = { text: ' ', everyMs: 1000 }
/** While the client has this much to read, further lines are dropped. */
const MAX_UNREAD_BYTES = MIB
/** The types of entries. `mc` prints an entry of the type `OS` as a line of text, so notices use that type. */
const TYPES = { os: 1, s3: 4 }
const NS_PER_MS = 1e6
/** The operations that MinIO names otherwise than AWS. `--funcname` compares these names. */
const MINIO_NAMES: Readonly<Record<string, string>> = {
  CreateBucket: 'PutBucket',
  CreateMultipartUpload: 'NewMultipartUpload',
  DeleteBucketReplication: 'DeleteBucketReplicationConfig',
  DeleteObjects: 'DeleteMultipleObjects',
  GetBucketAccelerateConfiguration: 'GetBucketAccelerate',
  GetBucketAcl: 'GetBucketACL',
  GetBucketLifecycleConfiguration: 'GetBucketLifecycle',
  GetBucketNotificationConfiguration: 'GetBucketNotification',
  GetBucketReplication: 'GetBucketReplicationConfig',
  GetObjectAcl: 'GetObjectACL',
  GetObjectLockConfiguration: 'GetBucketObjectLockConfig',
  ListObjects: 'ListObjectsV1',
  ListParts: 'ListObjectParts',
  PostObject: 'PostPolicyBucket',
  PutBucketAcl: 'PutBucketACL',
  PutBucketLifecycleConfiguration: 'PutBucketLifecycle',
  PutBucketNotificationConfiguration: 'PutBucketNotification',
  PutBucketReplication: 'PutBucketReplicationConfig',
  PutObjectAcl: 'PutObjectACL',
  PutObjectLockConfiguration: 'PutBucketObjectLockConfig',
  UploadPart: 'PutObjectPart',
  UploadPartCopy: 'CopyObjectPart',
}

export const traceRoutes: AdminRoutes = {
  'GET trace': {
    needs: [],
    async run(call) {
      const { request } = call
      requireOperator(request)
      const filter = filterOf(request)
      const { figures } = call
      const stream = call.listeners.open(userHolder(request.caller), PING)
      const send = (entry: object): void => stream.send([`${JSON.stringify(entry)}\n`])
      if (request.query.get('s3') === 'false' && request.query.get('all') !== 'true') {
        send(noticeEntry('Anvil traces only calls of the type s3, so it shows those'))
      }
      const reader = new TraceReader(filter, {
        isFull: () => stream.unreadBytes > MAX_UNREAD_BYTES,
        line: (line) => send(requestEntry(line)),
        notice: ({ text }) => send(noticeEntry(text)),
      })
      try {
        // The client gets status 200 only when the nodes trace.
        reader.show(await figures.takeTrace(reader.request))
      } catch (error) {
        stream.close()
        throw error
      }
      void follow(call, reader, stream)
      return stream.answer()
    },
  },
}

/** Fills the stream until its client has gone, or is no operator any more. */
async function follow({ request, figures }: AdminCall, reader: TraceReader, stream: EventStream): Promise<void> {
  try {
    for (;;) {
      await sleep(reader.pauseMs, null, { signal: stream.closed })
      const batch = await figures.takeTrace(reader.request)
      requireOperator(await request.callerNow())
      reader.show(batch)
    }
  } catch (error) {
    if (!stream.closed.aborted) request.logger.info({ err: error }, 'a trace for mc has been ended')
    stream.end()
  }
}

function requireOperator({ caller, permissions }: Pick<MinioAdminRequest, 'caller' | 'permissions'>): void {
  if (!isOperator(caller, permissions, OPERATION)) throw new S3Error('AccessDenied', 403, notAnOperator(OPERATION))
}

/** `mc` applies its other filters by itself. */
const filterOf = ({ query }: MinioAdminRequest): TraceFilter => ({
  bucket: '',
  user: '',
  errors: query.get('err') === 'true',
  slowerThanMs: goDurationMs(query.get('threshold') || '0s'),
})

const UNITS_MS: Readonly<Record<string, number>> = { ns: 1e-6, us: 1e-3, µs: 1e-3, ms: 1, s: 1000, m: 6e4, h: 3.6e6 }

/** Parses a duration as Go prints it, such as `500µs` or `1m30.5s`. @throws S3Error */
function goDurationMs(text: string): number {
  const parts = [...text.matchAll(/(\d{1,15}(?:\.\d+)?)([nuµm]?s|m|h)/gy)]
  if (parts.map(([part]) => part).join('') !== text) throw invalid('The threshold must be a duration such as 5ms.')
  return parts.reduce((sum, [, amount, unit]) => sum + Number(amount) * UNITS_MS[unit!]!, 0)
}

/** `mc` prints texts as they are, so their control characters are escaped here. */
function requestEntry(line: TraceLine): object {
  const { startedMs, durationMs, receivedBytes, sentBytes, spent } = line
  const time = new Date(startedMs)
  const path = shown(unescape(line.path))
  const dur = Math.round(durationMs * NS_PER_MS)
  const details = {
    user: line.user === '' ? '' : shown(`${line.tenant}/${line.user}`),
    error: line.aborted ? 'the connection ended early' : line.error,
    spent: spent === null ? '' : spentText(spent),
  }
  return {
    type: TYPES.s3,
    nodename: shown(line.host),
    funcname: `s3.${MINIO_NAMES[line.operation] ?? line.operation}`,
    time,
    path,
    dur,
    bytes: receivedBytes + sentBytes,
    custom: Object.fromEntries(Object.entries(details).filter(([, text]) => text !== '')),
    http: {
      request: {
        time,
        method: shown(line.method),
        path,
        rawquery: shown(line.query),
        headers: { 'User-Agent': [shown(line.userAgent)] },
        client: shown(line.client),
      },
      response: {
        time: new Date(startedMs + durationMs),
        headers: { 'X-Amz-Request-Id': [line.requestId] },
        statuscode: line.status,
      },
      stats: {
        inputbytes: receivedBytes,
        outputbytes: sentBytes,
        latency: dur,
        timetofirstbyte: Math.round(line.firstByteMs * NS_PER_MS),
      },
    },
  }
}

const noticeEntry = (text: string): object => ({
  type: TYPES.os,
  funcname: 'anvil.Notice',
  time: new Date(),
  path: shown(text),
})
