/** The health probes on the S3 port. MinIO's paths work too, because compose files and Helm charts use them. */
import type { MaybePromise } from '../../shared/maybe-promise.ts'
import { S3Error } from '../s3/errors.ts'
import { jsonAnswer, type Answer } from './http/answer.ts'
import type { RequestHead } from './http/exchange.ts'

/** `stop` asks whether this node may be stopped. */
export type ProbeName = 'live' | 'ready' | 'write' | 'read' | 'stop'

/** The status of the response is 200 if `ok` is true. `body` is sent as JSON. */
export type Probe = (name: ProbeName) => MaybePromise<{ ok: boolean; body: object }>

const PROBES = new Map<string, ProbeName>([
  ['/', 'ready'],
  ['/-/healthz', 'live'],
  ['/-/readyz', 'ready'],
  ['/minio/health/live', 'live'],
  ['/minio/health/ready', 'ready'],
  ['/minio/health/cluster', 'write'],
  ['/minio/health/cluster/read', 'read'],
])
/** The parameters that MinIO's probes of the cluster take. */
const MINIO_QUERY = /^(?:(?:maintenance|deployment-type)=[\w-]*(?:&|$))*$/

/**
 * Whether the request is a probe. A signed request for one of MinIO's paths is an S3 request for a bucket named `minio`.
 * `OPTIONS /` without an Origin is the default check of HAProxy.
 */
export function isProbe({ method, rawPath, rawQuery, headers }: RequestHead): boolean {
  if (rawPath === '/') return method === 'OPTIONS' && !headers.has('origin')
  if (rawPath.startsWith('/-/')) return true
  return !headers.has('authorization') && PROBES.has(rawPath) && MINIO_QUERY.test(rawQuery)
}

/** @throws S3Error */
export async function answerProbe({ method, rawPath, rawQuery }: RequestHead, probe: Probe): Promise<Answer> {
  const name = PROBES.get(rawPath)
  if (name === undefined) throw new S3Error('NoSuchKey', 404, 'There is nothing of that name.')
  if (method !== 'GET' && method !== 'HEAD' && rawPath !== '/')
    throw new S3Error('MethodNotAllowed', 405, 'The specified method is not allowed against this resource.')
  const asksToStop = (name === 'write' || name === 'read') && rawQuery.split('&').includes('maintenance=true')
  const { ok, body } = await probe(asksToStop ? 'stop' : name)
  return jsonAnswer(body, ok ? 200 : asksToStop ? 412 : 503)
}
