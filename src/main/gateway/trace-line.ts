/** What the live trace (`anvil cluster trace`) measures and shows of a request. */
import { withoutUrlSecrets } from '../../shared/s3/url-secrets.ts'
import type { TraceLine } from '../../shared/trace/lines.ts'
import { withMethods } from '../../shared/with-methods.ts'
import { RequestClock } from '../observability/request-clock.ts'
import type { ClientRequest } from './client-request.ts'
import type { Answer } from './http/answer.ts'

/** No other parameters are shown. A query may have signatures, session tokens, SSE-C keys and the console's tickets. */
const SHOWN_PARAMETER =
  /^(versionId|partNumber|uploadId|list-type|prefix|delimiter|max-keys|marker|start-after|key-marker)=/
/** The longest text in a line. A key of full length fits. */
const MAX_TEXT = 1024

export const startClock = ({ channel, startedMs }: ClientRequest): RequestClock =>
  new RequestClock(() => (channel.receivedMs === 0 ? Infinity : channel.receivedMs - startedMs))

/** Notes the begin of the answer. Returns an answer whose waits for the drives count on the clock. */
export function timedAnswer(answer: Answer, clock: RequestClock): Answer {
  const { body } = answer
  // The work for a late answer goes on after its head was sent.
  if (body.kind !== 'late') clock.answered()
  if (body.kind !== 'source' || body.source.bytes !== undefined) return answer
  const source = withMethods(body.source, { ready: () => clock.during('storage', body.source.ready()) })
  return { ...answer, body: { ...body, source } }
}

/** The line of a request that has ended. The main thread adds the host and the node. */
export function traceLine(request: ClientRequest, clientAddress: string): TraceLine {
  const { method, rawPath, rawQuery, headers } = request.channel.head
  const { requestId, startedMs, operation, status, aborted, receivedBytes, sentBytes, clock, user } = request
  const parameters = rawQuery.split('&').filter((parameter) => SHOWN_PARAMETER.test(parameter))
  return {
    host: '',
    nodeId: '',
    requestId,
    startedMs,
    ...(clock?.read() ?? { durationMs: request.durationMs, spent: null }),
    firstByteMs: clock?.firstByteMs ?? 0,
    operation,
    method,
    path: harmless(rawPath),
    query: harmless(parameters.join('&')),
    bucket: harmless(request.bucketName),
    key: harmless(request.address?.key ?? ''),
    tenant: user?.tenant ?? '',
    user: user?.name ?? '',
    client: clientAddress,
    userAgent: harmless(headers.get('user-agent') ?? ''),
    status,
    error: request.error?.code ?? '',
    aborted,
    receivedBytes,
    sentBytes,
  }
}

const harmless = (text: string): string => withoutUrlSecrets(text).slice(0, MAX_TEXT).toWellFormed()
