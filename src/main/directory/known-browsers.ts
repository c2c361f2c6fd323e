/**
 * A cookie that proves that a user has signed in with this browser, with the password that the user has now. Such a
 * browser is not held up by the guesses of strangers (guesses.ts).
 */
import { accountOf } from '../access/index.ts'
import { KeyringError, type Keyring } from '../secrets/keyring.ts'
import type { Directory } from './contract.ts'
import type { PasswordSignIn } from './passwords.ts'

interface Known {
  userId: string
  /** The mark of the password. */
  mark: string
}

const PURPOSE = 'browser with a password'

/** Makes the value of the cookie. */
export function browserToken(keyring: Keyring, { userId, mark }: Known): string {
  const { keyId, wrapped } = keyring.wrap(Buffer.from(JSON.stringify({ userId, mark })), PURPOSE)
  return `${keyId}.${wrapped}`
}

/**
 * The name that all known browsers of this user share, or null if none of the cookies is good for the user.
 * @throws AnvilError MetadataUnavailable
 */
export async function knownBrowser(
  { directory, keyring }: { directory: Pick<Directory, 'app'>; keyring: Keyring },
  tokens: readonly string[],
  { account, userName }: Pick<PasswordSignIn, 'account' | 'userName'>,
): Promise<string | null> {
  for (const token of tokens) {
    const known = opened(keyring, token)
    const user = known === null ? null : await directory.app(known.userId)
    if (known === null || user === null || user.passwordMark !== known.mark) continue
    const isMeant = user.name === userName && [user.tenant, accountOf(user.tenantId)].includes(account)
    if (isMeant) return `${known.userId} ${known.mark}`
  }
  return null
}

function opened(keyring: Keyring, token: string): Known | null {
  const [keyId = '', wrapped = ''] = token.split('.')
  try {
    return JSON.parse(keyring.unwrap(keyId, wrapped, PURPOSE).toString()) as Known
  } catch (error) {
    if (error instanceof KeyringError) return null
    throw error
  }
}
