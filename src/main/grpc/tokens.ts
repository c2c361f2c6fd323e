/**
 * Creates and verifies gRPC access tokens. They are JWTs (RFC 7519), signed with JWT_SECRET (HMAC-SHA256).
 * A client with an access key gets its token from AuthService. Whoever has JWT_SECRET, such as an `anvil` command,
 * creates an administrator's token itself. Over a network without TLS, an administrator's token must be valid for only
 * one call, so that an eavesdropper cannot reuse it.
 */
import { errors, jwtVerify, SignJWT } from 'jose'

export const TOKEN_SECONDS = 3600
/** The lifetime of an administrator's token. It is short, because each command makes its own token. */
export const ADMIN_TOKEN_SECONDS = 600

const ISSUER = 'anvil'
const ALGORITHM = 'HS256'
/** Tolerance for clocks that differ between hosts. */
const CLOCK_TOLERANCE_SECONDS = 60

export type Role = 'app' | 'admin'

export interface TokenClaims {
  role: Role
  /** For the role `app`, the id of the access key. For the role `admin`, who created the token. */
  subject: string
  /** If set, the token is valid only for this one call. */
  call?: Call | undefined
  /**
   * For the role `app`, the user's bearer token (s3/bearer-token.ts). Only this inner token gives access to objects.
   * It is signed with the user's secret key, so that JWT_SECRET alone opens no bucket.
   */
  user?: string | undefined
  /** For the role `admin`, the id of the node on whose host a command has created the token. */
  node?: string | undefined
}

export interface Call {
  /** The gRPC method, as `/anvil.v1.Service/Method`. */
  path: string
  /**
   * A random text that can be used only once, so that the token cannot be replayed. The node that receives the call
   * must have issued it (challenges.ts).
   */
  challenge: string
}

export interface VerifiedToken extends TokenClaims {
  /** When the token expires, in milliseconds by the wall clock of this process. */
  expiresMs: number
}

/** Thrown if a token has expired or is not valid. The message is sent to the client. */
export class TokenError extends Error {
  override readonly name = 'TokenError'
}

export async function mintToken(
  jwtSecret: string,
  { role, subject, call, user, node }: TokenClaims,
  seconds: number,
): Promise<string> {
  return new SignJWT(call === undefined ? { role, user } : { role, node, aud: call.path, challenge: call.challenge })
    .setProtectedHeader({ alg: ALGORITHM })
    .setIssuer(ISSUER)
    .setSubject(subject)
    .setIssuedAt()
    .setExpirationTime(`${seconds}s`)
    .sign(Buffer.from(jwtSecret))
}

export const expired = (): TokenError => new TokenError('the token has expired')

/** Checks a token's signature and expiry, and returns its claims. @throws TokenError */
export async function verifyToken(jwtSecret: string, token: string): Promise<VerifiedToken> {
  try {
    const { payload } = await jwtVerify(token, Buffer.from(jwtSecret), {
      issuer: ISSUER,
      algorithms: [ALGORITHM],
      requiredClaims: ['exp', 'sub'],
      clockTolerance: CLOCK_TOLERANCE_SECONDS,
    })
    const { role, aud: path, challenge } = payload
    if (role !== 'app' && role !== 'admin') throw new TokenError('the token has no role')
    const call = typeof path === 'string' && typeof challenge === 'string' ? { path, challenge } : undefined
    const node = typeof payload['node'] === 'string' ? payload['node'] : undefined
    return { role, subject: payload.sub!, call, node, expiresMs: (payload.exp! + CLOCK_TOLERANCE_SECONDS) * 1000 }
  } catch (error) {
    if (error instanceof errors.JWTExpired) throw expired()
    if (error instanceof errors.JOSEError) throw new TokenError('the token is not valid here')
    throw error
  }
}
