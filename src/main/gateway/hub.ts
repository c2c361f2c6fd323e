/** Finds the caller of a request below /-/hf/, and lets features/models answer it with S3's own reads. */
import { MIB } from '../../shared/limits.ts'
import { tokenOfHeader } from '../s3/bearer-token.ts'
import { isPackedToken } from '../s3/packed-token.ts'
import { decodePath } from '../s3/percent.ts'
import { authenticate } from './auth/authenticate.ts'
import { signInWithToken } from './auth/bearer.ts'
import { RequestSignatures } from './auth/request-signatures.ts'
import { type CallComponents, OperationCall } from './call.ts'
import type { ClientRequest } from './client-request.ts'
import { innerHead } from './front.ts'
import type { Answer } from './http/answer.ts'
import { ClientGone, type RequestHead } from './http/exchange.ts'
import { getObject, headObject } from './operations/get-object.ts'
import type { AnyOperation } from './operations/operation.ts'
import { preflightRequest } from './operations/preflight-request.ts'
import { Query } from './request/query.ts'

export const HUB_PATH = '/-/hf/'
export const HUB_OPERATION = 'Hub'

export async function answerHub(components: CallComponents, request: ClientRequest): Promise<Answer> {
  const { head, body } = request.served
  const { method, headers } = head
  const { admission, hub } = components
  if (!request.keepAddress()) throw new ClientGone()
  const [rawBucket = '', ...rest] = head.rawPath.slice(HUB_PATH.length).split('/')
  const bucket = (request.bucketName = decodePath(rawBucket))
  request.caller = null
  // Clients send their stored login for the real hub to every endpoint. Such a token counts as none.
  const token = tokenOfHeader(headers.get('authorization') ?? '')
  if (token !== undefined && (isPackedToken(token) || !token.startsWith('hf_')))
    await signInWithToken(components, request, token)
  const authentication = await authenticate(head, Query.of(''), new RequestSignatures(components, request))
  const { caller } = authentication
  const run = async (operation: AnyOperation, called: RequestHead, key: string): Promise<Answer> =>
    new OperationCall(components, request, operation, called, Query.of(''), { bucket, key }).run(authentication)
  admission.countForKey(request, caller)
  admission.take(request, caller)
  await admission.checkShareFor(request, getObject)
  if (method === 'OPTIONS') return run(preflightRequest, head, '')
  return hub.answer({
    method,
    headers,
    bucket,
    rawPath: rest.join('/'),
    query: Query.of(head.rawQuery),
    url: urlOf(head),
    userName: caller?.name ?? null,
    text: async () => (await body.collect(MIB, admission.documentMemory(request))).toString(),
    list: (prefix, after, limit) => listPage(components, bucket, { prefix, after, limit }),
    read: async (how, key, more = {}) => {
      const inner = innerHead(head, { method: how === 'GET' ? 'GET' : 'HEAD', bucket, key, rawQuery: '' })
      for (const [name, value] of Object.entries(more)) inner.headers.add(name, value)
      // A request has one line in the access log. It names the last object that was read, which is the downloaded file.
      request.logged = null
      return run(how === 'GET' ? getObject : headObject, inner, key)
    },
  })
}

/** Behind a proxy with TLS, a link with http would make the client send its token in the clear. */
function urlOf({ secure, headers, rawPath }: RequestHead): string | null {
  const scheme = headers.get('x-forwarded-proto') ?? (headers.has('x-forwarded-for') ? null : secure ? 'https' : 'http')
  return scheme === 'http' || scheme === 'https' ? `${scheme}://${headers.get('host')}${rawPath}` : null
}

async function listPage(
  { directory, store }: CallComponents,
  bucketName: string,
  page: { prefix: string; after: string; limit: number },
): Promise<string[]> {
  const bucket = await directory.bucket(bucketName)
  if (bucket === null) return []
  const { entries } = await store.listObjects({ bucketId: bucket.id, delimiter: '/', ...page })
  return entries.map((entry) => (entry.kind === 'prefix' ? entry.prefix : entry.key))
}
