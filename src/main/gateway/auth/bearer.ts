/** Finds the caller of a request by its bearer token (s3/bearer-token.ts), instead of a signature. */
import { MAX_BEARER_TOKEN_SECONDS, MAX_CLOCK_SKEW_MS } from '../../../shared/limits.ts'
import type { Caller } from '../../directory/contract.ts'
import { type BearerToken, readBearerToken } from '../../s3/bearer-token.ts'
import { S3Error } from '../../s3/errors.ts'
import type { CallComponents } from '../call.ts'
import type { ClientRequest } from '../client-request.ts'
import { type AuthenticateContext, callerOf } from './authenticate.ts'
import { narrowed } from './narrowed.ts'
import { RequestSignatures } from './request-signatures.ts'

/**
 * Verifies the token, and makes its user the caller of the request.
 * @throws S3Error InvalidToken with status 401, AnvilError InvalidArgument for its policy, MetadataUnavailable
 */
export async function signInWithToken(components: CallComponents, request: ClientRequest, text: string): Promise<void> {
  if (!components.admission.mayCarryToken(request.served.head))
    throw refused(
      'A token from another host needs TLS, because others on the network can read it and use it. ' +
        'The operator can allow it with ANVIL_PLAINTEXT_TOKENS=true.',
    )
  const token = readBearerToken(text)
  if (token === null) throw refused('This is not the token of a user. `anvil token` prints one.')
  const { startedMs } = request
  if (token.expiresMs <= startedMs) throw refused('The token has expired.')
  if (token.issuedMs > startedMs + MAX_CLOCK_SKEW_MS) throw refused('The token is not valid yet. Check the clocks.')
  if (token.expiresMs - token.issuedMs > MAX_BEARER_TOKEN_SECONDS * 1000)
    throw refused('A token may last at most a year.')
  const caller = await signerOf(token, new RequestSignatures(components, request))
  if (caller === null) throw refused('The token is not valid, or its access key no longer works.')
  request.caller = token.policy === undefined ? caller : narrowed(caller, token.policy)
  request.tokenIssuedMs = token.issuedMs
}

async function signerOf(token: BearerToken, context: AuthenticateContext): Promise<Caller | null> {
  try {
    const caller = await callerOf(token.accessKey, token.sessionToken, context)
    for (const secret of caller.secrets) if (await token.isSignedWith(secret)) return caller
  } catch (error) {
    if (!(error instanceof S3Error)) throw error
  }
  return null
}

const refused = (message: string): S3Error => new S3Error('InvalidToken', 401, message)
