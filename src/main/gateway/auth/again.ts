/** Authenticates a running request again, because its user may have been changed, disabled or deleted. */
import { markOfSecret } from '../../../shared/secret-mark.ts'
import { isActive } from '../../access/index.ts'
import type { Caller } from '../../directory/contract.ts'
import { accessDenied } from '../../s3/errors.ts'
import type { Call } from '../operations/operation.ts'
import { isPresigned } from '../request/effective-headers.ts'
import { authenticate, type AuthenticateContext, type Authentication } from './authenticate.ts'

/**
 * Returns the authentication of the call with the caller as it is now.
 * @param context says against which time expiries are checked. By default, that is the start of the request.
 * @throws S3Error if the credentials no longer work
 */
export async function authenticateAgain(
  call: Call,
  context: AuthenticateContext = call.signatures,
): Promise<Authentication> {
  const authentication = await authenticate(call.request.served.head, call.query, context)
  return context.caller == null
    ? authentication
    : { ...authentication, caller: await reloaded(context.caller, context) }
}

/**
 * The context to check a request that runs for long. Keys, presigned URLs and sessions must not have expired by now. But a
 * signature in a header is still compared with the time at which the request began, or it would be too old after 15
 * minutes.
 */
export function signaturesNow({
  signatures,
  query,
  directory,
  now,
}: Pick<Call, 'signatures' | 'query' | 'directory' | 'now'>): AuthenticateContext {
  const asOfNow = <Found extends Caller | null | undefined>(caller: Found): Found =>
    caller == null || isActive(caller, now()) ? caller : { ...caller, disabled: true }
  const changed: Partial<AuthenticateContext> = {
    nowMs: isPresigned(query) || query.has('Signature') ? now() : signatures.nowMs,
    directory: {
      caller: async (id) => asOfNow(await directory.caller(id)),
      cachedCaller: (id) => asOfNow(directory.cachedCaller(id)),
      async session(id, token) {
        const session = await directory.session(id, token)
        return session !== null && session.endsMs > now() ? session : null
      },
    },
  }
  return new Proxy(signatures, {
    get(original, name) {
      const value: unknown = Reflect.get(name in changed ? changed : original, name)
      return typeof value === 'function' ? (value.bind(original) as unknown) : value
    },
  })
}

/** Looks up the caller of a cookie or a bearer token, which `authenticate` takes as it was. */
async function reloaded(caller: Caller, { directory, nowMs }: AuthenticateContext): Promise<Caller> {
  const working = async (id: string, marks: readonly string[]): Promise<Caller> => {
    const found = await directory.caller(id)
    if (found === null || !isActive(found, nowMs)) throw accessDenied()
    if (marks.length > 0 && !marksOf(found).some((mark) => marks.includes(mark))) throw accessDenied()
    return found
  }
  const { base = caller, sourceKey = '', sourceMark } = caller
  if (sourceKey !== '') await working(sourceKey, sourceMark === undefined ? [] : [sourceMark])
  const current = await working(base.clientId, marksOf(base))
  if (current === base) return caller
  return base === caller ? current : { ...caller, base: current }
}

/** The fingerprints of a caller's password or secret keys. A role has none. */
const marksOf = ({ passwordMark, secrets }: Caller): string[] =>
  passwordMark === undefined ? secrets.map(markOfSecret) : [passwordMark]
