/** AuthService: issues a token to a client that proves that it has the secret of an access key. */
import { createHmac } from 'node:crypto'
import { type ServerUnaryCall, status } from '@grpc/grpc-js'
import type { Logger } from '../../shared/logger.ts'
import { isActive } from '../access/index.ts'
import type { Directory } from '../directory/contract.ts'
import { narrowed } from '../gateway/auth/narrowed.ts'
import { makeBearerToken } from '../s3/bearer-token.ts'
import { type Authority, isConfidential, type Peer } from './caller.ts'
import { sameText } from './challenges.ts'
import { RpcError } from './errors.ts'
import type { AuthServiceHandlers } from './generated/anvil/v1/AuthService.ts'
import type { GetAccessTokenRequest__Output } from './generated/anvil/v1/GetAccessTokenRequest.ts'
import { mintToken, TOKEN_SECONDS } from './tokens.ts'
import { unary } from './unary.ts'

export interface AuthServiceOptions extends Authority {
  directory: Pick<Directory, 'caller'>
  /** Whether the node accepts a user's token from this client. */
  mayCarryToken: (call: Peer) => boolean
  logger: Logger
}

export function authService({
  directory,
  challenges,
  jwtSecret,
  hasTls,
  mayCarryToken,
  logger,
}: AuthServiceOptions): AuthServiceHandlers {
  const token = async (call: ServerUnaryCall<GetAccessTokenRequest__Output, unknown>): Promise<string> => {
    const { clientId, clientSecret, challenge, proof, policy } = call.request
    const hasSecret = clientSecret !== ''
    if (hasSecret && !isConfidential(call, { hasTls })) {
      throw new RpcError(
        status.INVALID_ARGUMENT,
        'client_secret must not be sent from another host without TLS: others on the network may have read it. ' +
          'Rotate this secret, and send a proof instead, as docs/reference/grpc.md shows',
      )
    }
    if (clientId === '' || (!hasSecret && (challenge === '' || proof === ''))) {
      throw new RpcError(status.INVALID_ARGUMENT, 'client_id is needed, with challenge and proof or with client_secret')
    }
    const found = await directory.caller(clientId)
    const caller = found !== null && isActive(found, Date.now()) ? found : null
    // For an unknown or disabled access key, compare with a dummy secret. Otherwise the response time would reveal
    // whether the key exists.
    const secrets = caller?.secrets ?? ['']
    const isRight = (secret: string): boolean =>
      hasSecret ? sameText(clientSecret, secret) : sameText(proof, proofOf(secret, call.getPath(), clientId, challenge))
    const secretKey = secrets[secrets.map(isRight).indexOf(true)]
    if (caller === null || secretKey === undefined || !(hasSecret || challenges.use(challenge))) throw notKnown()
    if (policy !== '') narrowed(caller, policy)
    const options = { seconds: TOKEN_SECONDS, policy: policy === '' ? undefined : JSON.stringify(JSON.parse(policy)) }
    // If others can read the answer, the token gives no access to objects.
    const user = mayCarryToken(call) ? await makeBearerToken({ accessKey: clientId, secretKey }, options) : undefined
    return mintToken(jwtSecret, { role: 'app', subject: clientId, user }, TOKEN_SECONDS)
  }
  return {
    GetChallenge: unary(logger, () => Promise.resolve({ challenge: challenges.make() })),
    GetAccessToken: unary(logger, async (call) => ({
      accessToken: await token(call),
      expiresInSeconds: TOKEN_SECONDS,
    })),
  }
}

/** Computes the HMAC with which a client proves that it knows its secret key. auth.proto specifies the format. */
export const proofOf = (secret: string, path: string, clientId: string, challenge: string): string =>
  createHmac('sha256', secret).update([path, clientId, challenge].join('\n')).digest('hex')

const notKnown = (): RpcError =>
  new RpcError(status.UNAUTHENTICATED, 'client id, secret, challenge or proof are not right')
