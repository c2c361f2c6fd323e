/**
 * Makes and reads the bearer tokens of users, for gRPC and the hub of models. A token is a JWT (RFC 7519) that is signed
 * with the user's own secret key. So a client can make one by itself, as it makes a presigned URL, and the token ends
 * when its key does. docs/use/grpc.md specifies the claims.
 */
import { decodeJwt, errors, jwtVerify, SignJWT } from 'jose'
import { MAX_CLOCK_SKEW_MS } from '../../shared/limits.ts'
import { isPackedToken, unpackToken } from './packed-token.ts'

const AUDIENCE = 'anvil'
const ALGORITHM = 'HS256'
/** The tolerance is for the claim `nbf`. The gateway checks `exp` itself, with no tolerance. */
const CHECKS = { algorithms: [ALGORITHM], clockTolerance: MAX_CLOCK_SKEW_MS / 1000 }

export interface TokenKeys {
  accessKey: string
  secretKey: string
  /** Only temporary credentials have one. */
  sessionToken?: string | undefined
}

/** What a token says about itself. Nothing of it can be trusted before `isSignedWith` has returned true. */
export interface BearerToken extends Omit<TokenKeys, 'secretKey'> {
  /** A session policy. The token may do only what both this policy and the user's policies allow. */
  policy: string | undefined
  issuedMs: number
  expiresMs: number
  isSignedWith(secretKey: string): Promise<boolean>
}

export function makeBearerToken(
  { accessKey, secretKey, sessionToken }: TokenKeys,
  { seconds, policy }: { seconds: number; policy?: string | undefined },
): Promise<string> {
  return new SignJWT({ session: sessionToken, policy })
    .setProtectedHeader({ alg: ALGORITHM })
    .setAudience(AUDIENCE)
    .setSubject(accessKey)
    .setIssuedAt()
    .setExpirationTime(`${seconds}s`)
    .sign(Buffer.from(secretKey))
}

/** Returns the token in the value of an Authorization header, or undefined if the scheme is not Bearer. */
export const tokenOfHeader = (authorization: string): string | undefined => /^bearer +(\S+)$/i.exec(authorization)?.[1]

/**
 * Reads a token without verifying it. Returns null if it is not a user's token. A token from gRPC's GetAccessToken has
 * the user's token in its claim `user`. One from `anvil token` is packed.
 */
export function readBearerToken(text: string): BearerToken | null {
  const inner = isPackedToken(text) ? unpackToken(text) : claimsOf(text)['user']
  const token = typeof inner === 'string' ? inner : text
  const { aud, sub, iat, exp, session, policy } = claimsOf(token)
  if (typeof sub !== 'string' || typeof iat !== 'number' || typeof exp !== 'number') return null
  if (![aud].flat().includes(AUDIENCE) || !isOptionalText(session) || !isOptionalText(policy)) return null
  return {
    accessKey: sub,
    sessionToken: session,
    policy,
    issuedMs: iat * 1000,
    expiresMs: exp * 1000,
    isSignedWith: (secretKey) =>
      jwtVerify(token, Buffer.from(secretKey), CHECKS).then(
        () => true,
        (error: unknown) => orElse(error, false),
      ),
  }
}

function claimsOf(token: string): Record<string, unknown> {
  try {
    return decodeJwt(token)
  } catch (error) {
    return orElse(error, {})
  }
}

/** Returns `value` if the error says that a token is invalid, and throws any other error. */
function orElse<T>(error: unknown, value: T): T {
  if (error instanceof errors.JOSEError) return value
  throw error
}

const isOptionalText = (claim: unknown): claim is string | undefined => claim === undefined || typeof claim === 'string'
