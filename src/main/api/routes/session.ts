/** Signs people in and out, and says who is signed in. */
import { createHash, timingSafeEqual } from 'node:crypto'
import { AnvilError } from '../../../shared/errors.ts'
import { markOfSecret } from '../../../shared/secret-mark.ts'
import { isActive, accountOf } from '../../access/index.ts'
import type { SessionOrigin } from '../../directory/contract.ts'
import { browserToken, knownBrowser } from '../../directory/known-browsers.ts'
import { makeCookie } from '../../directory/sessions.ts'
import { browserCookies, setBrowser, setSession } from '../cookie.ts'
import { bindingOf, proofOf, ticketOf } from '../proof.ts'
import { Problem } from './problem.ts'
import { type ApiCall, route, type Routes, type SignedIn } from './route.ts'
import { either, flag, integer, nullable, object, optional, text, type TypeOf } from './schema.ts'

const SESSION_MS = 12 * 3_600_000
/** The Retry-After time for a sign-in that fails because the database is unreachable. */
const RETRY_SECONDS = 5

const secret = text({ max: 128, isSecret: true })
const byAccessKey = object({ accessKeyId: text({ max: 128 }), secretAccessKey: secret })
const byPassword = object({
  account: text({ max: 63, about: 'Twelve digits, or the name of the tenant.' }),
  userName: text({ max: 64 }),
  password: secret,
  code: optional(
    text({
      max: 6,
      about: 'A one-time code. Users who have a device for such codes get the error CodeNeeded without it.',
    }),
  ),
  newPassword: optional(
    text({
      max: 128,
      isSecret: true,
      about: 'Users who must choose a new password get the error NewPasswordNeeded without it.',
    }),
  ),
})

/** The credentials for signing in: an access key or a password. */
export const credentials = either(byAccessKey, byPassword)

export const session = object({
  account: text({ about: 'Twelve digits.' }),
  tenant: text(),
  arn: text(),
  userName: nullable(text({ about: 'It is null for a session of a role.' })),
  operator: flag('The person may see the state of the deployment.'),
  mayOperate: flag('The person may change the deployment as well.'),
  endsMs: integer({ about: 'Milliseconds since 1970.' }),
  ticket: optional(
    text({
      about:
        'Only for a session with a proof. It stands for the proof as x-anvil-ticket, the last parameter of a link.',
    }),
  ),
})

export const sessionRoutes: Routes = {
  SignIn: route({
    at: 'POST /session',
    summary: 'Sign in',
    access: 'anybody',
    body: credentials,
    async run(call) {
      try {
        await ('accessKeyId' in call.body ? signInWithKey(call, call.body) : signInWithPassword(call, call.body))
      } catch (error) {
        if (!AnvilError.is(error, 'MetadataUnavailable')) throw error
        const message =
          'The database of the users cannot be reached now. Until it is back, ' +
          'you can only sign in with an access key that this node has used lately.'
        throw new Problem(503, 'DatabaseAway', message, { retrySeconds: RETRY_SECONDS, cause: error })
      }
    },
  }),
  ChangePassword: route({
    at: 'PUT /session/password',
    summary: 'Change your own password. Other sessions that began with the old password end',
    access: 'people who are signed in',
    body: object({ oldPassword: secret, newPassword: secret }),
    async run(call) {
      const {
        directory,
        body: { oldPassword, newPassword },
      } = call
      const { permissions, origin, endsMs } = call.signedIn!
      await directory.iam(
        'ChangePassword',
        new Map([
          ['OldPassword', oldPassword],
          ['NewPassword', newPassword],
        ]),
        permissions,
      )
      const passwordMark = (await directory.caller(permissions.userId))?.passwordMark
      if (origin.passwordMark === undefined || passwordMark === undefined) return
      beginSession(call, { ...origin, passwordMark }, { endsMs })
      call.headers.push(
        setBrowser(call.head, browserToken(call.keyring, { userId: origin.roleId, mark: passwordMark })),
      )
    },
  }),
  GetSession: route({
    at: 'GET /session',
    summary: 'Who am I?',
    access: 'people who are signed in',
    result: session,
    run({ signedIn, head }) {
      const proof = proofOf(head)
      return { ...shown(signedIn!), ...(proof === null ? {} : { ticket: ticketOf(proof) }) }
    },
  }),
  SignOut: route({
    at: 'DELETE /session',
    summary: 'Sign out',
    access: 'anybody',
    run({ head, headers }) {
      headers.push(setSession(head, '', 0))
    },
  }),
}

const shown = ({ caller, tenant, permissions, operates, endsMs }: SignedIn) => ({
  account: accountOf(caller.tenantId),
  tenant,
  arn: permissions.arn,
  userName: permissions.userName ?? null,
  operator: operates('GetStatus'),
  mayOperate: operates('BeginRebalancing'),
  endsMs,
})

/**
 * Adds the cookie of a new session to the response.
 * @param proof a random value that later requests must send together with the cookie (../proof.ts). With null, the
 * cookie works alone.
 * @default the proof that this request has sent
 */
export function beginSession(
  { keyring, head, headers }: ApiCall<unknown, unknown>,
  origin: SessionOrigin,
  { endsMs = Date.now() + SESSION_MS, proof = proofOf(head) }: { endsMs?: number; proof?: string | null } = {},
): void {
  const binding = proof === null ? undefined : bindingOf(proof)
  const cookie = makeCookie(keyring, { ...origin, endsMs, policies: [], binding })!
  headers.push(setSession(head, cookie, Math.ceil((endsMs - Date.now()) / 1000)))
}

async function signInWithKey(
  call: ApiCall<unknown, unknown>,
  { accessKeyId, secretAccessKey }: TypeOf<typeof byAccessKey>,
): Promise<void> {
  const { directory, clientAddress } = call
  const caller = await directory.guesses.attempt({ address: clientAddress, user: null, browser: null }, async () => {
    const found = await directory.caller(accessKeyId)
    const right =
      found !== null && isActive(found, Date.now()) && found.secrets.some((one) => isSame(one, secretAccessKey))
    return { isWrong: !right, result: right ? found : null }
  })
  if (caller === null) throw new Problem(403, 'WrongCredentials', 'The access key or its secret is wrong.')
  directory.used(caller, 'console')
  beginSession(call, {
    sourceKey: caller.clientId,
    sourceMark: markOfSecret(secretAccessKey),
    roleId: '',
    roleSession: '',
  })
}

const REFUSALS = {
  wrong: ['WrongCredentials', 'The account, the user name or the password is wrong.'],
  'code needed': ['CodeNeeded', 'Enter the code that your authenticator app shows.'],
  'code wrong': ['CodeWrong', 'This code is wrong, or was used already. Wait for the next one.'],
  'new password needed': ['NewPasswordNeeded', 'Choose a new password.'],
} as const

async function signInWithPassword(call: ApiCall<unknown, unknown>, who: TypeOf<typeof byPassword>): Promise<void> {
  const { directory, clientAddress, head, headers, keyring } = call
  const user = `${who.account}/${who.userName}`
  const browser = await knownBrowser(call, browserCookies(head.headers), who)
  const outcome = await directory.guesses.attempt({ address: clientAddress, user, browser }, async (tryCode) => {
    const result = await directory.signIn({ ...who, address: clientAddress }, tryCode)
    return { isWrong: result.kind === 'wrong' || result.kind === 'code wrong', result }
  })
  if (outcome.kind !== 'signed in') {
    const [code, message] = REFUSALS[outcome.kind]
    throw new Problem(403, code, message)
  }
  const mfaMs = outcome.hasSecondFactor ? Date.now() : undefined
  beginSession(call, { sourceKey: '', roleId: outcome.userId, roleSession: '', passwordMark: outcome.mark, mfaMs })
  headers.push(setBrowser(head, browserToken(keyring, outcome)))
}

/** Compares secrets in constant time. */
export const isSame = (one: string, other: string): boolean => timingSafeEqual(digest(one), digest(other))
const digest = (text: string): Buffer => createHash('sha256').update(text).digest()
