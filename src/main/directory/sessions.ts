/**
 * Temporary credentials. No table stores them: their token holds the whole session, encrypted with the deployment's
 * keys. The token does not contain the permissions, so each request looks up the user or role. A session ends when its
 * user or role is deleted. It also ends when the secret key or password that was used to create it stops working. That
 * holds even if the session was created indirectly, by assuming one role after another.
 */
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { SizedCache } from '../../shared/cache/sized-cache.ts'
import { KIB, MAX_SESSION_TOKEN_CHARS, MIB } from '../../shared/limits.ts'
import { markOfSecret } from '../../shared/secret-mark.ts'
import { COMPILED_BYTES_PER_CHAR } from '../access/index.ts'
import { KeyringError, type Keyring } from '../secrets/keyring.ts'
import type { Caller, Directory, Session, SessionOrigin } from './contract.ts'
import { makeCredentials, type Credentials } from './credentials.ts'

export interface SessionClaims extends SessionOrigin {
  endsMs: number
  /** The policies that limit the session, as documents or ARNs. An empty list means no limits. */
  policies: readonly string[]
  /**
   * Set only for a console session in a browser. It is the hash of a second secret that each request must send besides
   * the cookie, so that a stolen cookie alone is useless (api/proof.ts).
   */
  binding?: string | undefined
}

interface Sealed extends SessionClaims {
  secretKey: string
}

interface OpenedToken {
  claims: Sealed
  /** The session, by its user or role and then by its source. A token must not keep an outdated caller in memory. */
  sessions: WeakMap<Caller, WeakMap<Caller, Session | null>>
}

/** The limit for the memory of decrypted tokens. With this cache, most requests decrypt nothing. */
const CACHE_BYTES = 64 * MIB
/** The memory of a cached token without its policies. The token can keep the whole URL of its request alive. */
const TOKEN_BYTES = 32 * KIB
const MAX_CLAIMS_BYTES = 64 * 1024

const purpose = (accessKey: string): string => `session/${accessKey}`

/** Makes temporary credentials. Returns null if their token would be too long. */
export function makeSession(
  keyring: Keyring,
  claims: SessionClaims,
  { accessKey, secretKey } = makeCredentials(),
): (Credentials & { token: string }) | null {
  const sealed: Sealed = { ...claims, secretKey }
  const { keyId, wrapped } = keyring.wrap(deflateRawSync(JSON.stringify(sealed)), purpose(accessKey))
  const token = `${keyId}.${wrapped}`
  return token.length <= MAX_SESSION_TOKEN_CHARS ? { accessKey, secretKey, token } : null
}

const COOKIE_KEY = 'COOKIE'

/**
 * Makes the cookie of a console session. Returns null if the cookie would be too long.
 *
 * A cookie works without a secret key. So an STS session token must never be accepted as a cookie, because presigned
 * URLs show such tokens to anybody. To keep the two apart, the access key in a cookie has a special prefix, and each
 * token works only with the access key that it was made for.
 */
export function makeCookie(keyring: Keyring, claims: SessionClaims): string | null {
  const { accessKey, secretKey } = makeCredentials()
  const made = makeSession(keyring, claims, { accessKey: COOKIE_KEY + accessKey, secretKey })
  return made === null ? null : `${made.accessKey}.${made.token}`
}

/**
 * The session of a cookie, or null if the cookie is not valid or the session has ended.
 * @throws AnvilError MetadataUnavailable
 */
export async function sessionOfCookie(
  directory: Pick<Directory, 'session'>,
  cookie: string,
  nowMs: number,
): Promise<Session | null> {
  const dot = cookie.indexOf('.')
  if (!cookie.startsWith(COOKIE_KEY) || dot < 0) return null
  const session = await directory.session(cookie.slice(0, dot), cookie.slice(dot + 1))
  return session === null || session.endsMs <= nowMs ? null : session
}

/**
 * Derives new temporary credentials from a session. They may do only what both the session and `policies` allow, and
 * they stop working when the session's key, role or user does.
 *
 * The session must not be limited by session policies of its own, because those are not copied.
 */
export const makePart = (
  keyring: Keyring,
  { origin }: Pick<Session, 'origin'>,
  policies: readonly string[],
  endsMs: number,
): (Credentials & { token: string }) | null => makeSession(keyring, { ...origin, policies, endsMs })

/**
 * Returns the function that turns a token into its session.
 * @param find looks up an access key, or the id of a role or user, in the cache
 */
export function openSessions({
  keyring,
  find,
}: {
  keyring: Keyring
  find: (key: string) => Promise<Caller | null>
}): Directory['session'] {
  const known = new SizedCache<string, OpenedToken>(CACHE_BYTES)

  const open = (accessKey: string, token: string): Sealed | null => {
    const dot = token.indexOf('.')
    if (dot < 0 || token.length > MAX_SESSION_TOKEN_CHARS) return null
    try {
      return JSON.parse(
        inflateRawSync(keyring.unwrap(token.slice(0, dot), token.slice(dot + 1), purpose(accessKey)), {
          maxOutputLength: MAX_CLAIMS_BYTES,
        }).toString(),
      ) as Sealed
    } catch (error) {
      if (error instanceof KeyringError) return null
      throw error
    }
  }

  return async (accessKey, token) => {
    const name = `${accessKey} ${token}`
    let entry = known.get(name)
    if (entry === undefined) {
      const claims = open(accessKey, token)
      if (claims === null) return null
      entry = { claims, sessions: new WeakMap() }
      known.set(name, entry, TOKEN_BYTES + COMPILED_BYTES_PER_CHAR * claims.policies.join('').length)
    }
    const { claims, sessions } = entry
    const source = claims.sourceKey === '' ? null : await find(claims.sourceKey)
    const base = claims.roleId === '' ? source : await find(claims.roleId)
    if (base === null) return null
    let session = sessions.get(base)?.get(source ?? base)
    if (session === undefined) {
      session = isSourceValid(claims, source, base) ? sessionOf(accessKey, claims, source, base) : null
      sessions.set(base, new WeakMap([[source ?? base, session]]))
    }
    return session
  }
}

/** Whether the secret or password that the session came from still works. */
function isSourceValid({ sourceKey, sourceMark, passwordMark }: Sealed, source: Caller | null, base: Caller): boolean {
  if (base.disabled || base.passwordMark !== passwordMark) return false
  if (sourceKey === '') return true
  if (source === null || source.disabled) return false
  // A token from an earlier version of Anvil does not record which secret key created it. To be safe, such a token
  // stops working as soon as any secret key of its access key has been revoked.
  if (sourceMark === undefined) return source.secretDropped !== true
  return sourceMark === source.passwordMark || source.secrets.some((secret) => markOfSecret(secret) === sourceMark)
}

function sessionOf(clientId: string, claims: Sealed, source: Caller | null, base: Caller): Session {
  const { secretKey, policies, endsMs, binding, ...origin } = claims
  const { sourceKey, sourceMark, roleId, roleSession, passwordMark, mfaMs } = origin
  const caller: Caller = {
    ...base,
    base,
    clientId,
    secrets: [secretKey],
    sessionPolicies: policies,
    rateLimit: source?.rateLimit,
    mfaMs,
    ...(passwordMark === undefined ? { sourceKey, sourceMark } : { sourceKey: roleId, sourceMark: passwordMark }),
    ...(roleSession === '' ? {} : { roleSession }),
  }
  return { origin, endsMs: Math.min(endsMs, source?.expiresMs ?? Infinity), binding, caller }
}
