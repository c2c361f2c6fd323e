/**
 * Slows down people who guess passwords. Each address has some free wrong attempts on each node, and gets a new one from time to time. Each user also
 * has free wrong attempts, for all addresses and all nodes together: the global database counts them. These limits alone would let strangers lock a user
 * out. So a browser in which the user has signed in before has a cookie, and limits of its own.
 */
import { randomUUID } from 'node:crypto'
import { clientNetwork } from '../../shared/client-network.ts'
import { IamError } from '../../shared/iam-error.ts'
import { KeyringError, type Keyring } from '../secrets/keyring.ts'
import { type Allowance, type AttemptCounter, attemptsInMemory } from './wrong-attempts.ts'

const OF_ADDRESS: Allowance = { free: 20, everyMs: 30_000 }
/** This is more than a single address may use, so no single address can lock a user out. */
const OF_USER: Allowance = { free: 60, everyMs: 5_000 }
const OF_BROWSER: Allowance = { free: 20, everyMs: 30_000 }
/** For one-time codes. Only a person who knows the password can guess them. */
const OF_CODES: Allowance = { free: 10, everyMs: 600_000 }

const PURPOSE = 'known browser'

/** Makes the value of a cookie. It proves that somebody has signed in as this user with this browser. */
export function browserToken(keyring: Keyring, user: string): string {
  const { keyId, wrapped } = keyring.wrap(Buffer.from(JSON.stringify({ user, browser: randomUUID() })), PURPOSE)
  return `${keyId}.${wrapped}`
}

/** Returns the id of the browser, or null if the user has not signed in with this browser. */
function browserOf(keyring: Keyring, token: string, user: string): string | null {
  const [keyId = '', wrapped = ''] = token.split('.')
  try {
    const known = JSON.parse(keyring.unwrap(keyId, wrapped, PURPOSE).toString()) as { user: string; browser: string }
    return known.user === user ? known.browser : null
  } catch (error) {
    if (error instanceof KeyringError) return null
    throw error
  }
}

export class Guesses {
  readonly #keyring: Keyring
  readonly #own: AttemptCounter
  readonly #shared: AttemptCounter

  /**
   * @param shared counts the attempts at all nodes
   * @param own counts those at this node
   */
  constructor(keyring: Keyring, shared: AttemptCounter, own = attemptsInMemory()) {
    this.#keyring = keyring
    this.#shared = shared
    this.#own = own
  }

  /**
   * Runs an attempt. The attempt counts as wrong until the result is known, so that attempts at the same time count as well.
   * @param user the user whose password is tried; null for a secret that nobody can guess. Then only the address counts
   * @param token the cookie from `browserToken`, or null if the browser has none
   * @param sign makes the attempt. It must call `tryCode` with the id of the user before it looks at a one-time code. Its errors are passed on
   * @throws IamError TooManyAttempts if there were too many wrong attempts
   */
  async attempt<T>(
    { address, user, tokens }: { address: string; user: string | null; tokens: readonly string[] }, sign: (tryCode: (userId: string) => Promise<void>) => Promise<{ isWrong: boolean; result: T }>,
  ): Promise<T> {
    const browser = user === null ? null : tokens.map((token) => browserOf(this.#keyring, token, user)).find((id) => id !== null) ?? null
    const counted: (() => Promise<void>)[] = []
    const take = async (counter: AttemptCounter, name: string, allowance: Allowance): Promise<void> => {
      const waitMs = await counter.take(name, allowance)
      if (waitMs > 0) throw new IamError('TooManyAttempts', 429, 'There were too many wrong attempts. Wait a little, and try again.', { retrySeconds: Math.ceil(waitMs / 1000) })
      counted.push(() => counter.giveBack(name, allowance))
    }
    /** Counts at this node first. Once this node refuses attempts, further ones do not reach the database. */
    const takeEverywhere = async (name: string, allowance: Allowance): Promise<void> => {
      await take(this.#own, name, allowance)
      await take(this.#shared, name, allowance)
    }
    // If this fails, the attempt counts as wrong for some seconds more, which is no reason to refuse somebody who has signed in.
    const giveBack = (): Promise<unknown> => Promise.allSettled(counted.map((one) => one()))

    try {
      if (browser === null) await take(this.#own, `address ${clientNetwork(address)}`, OF_ADDRESS)
      if (browser !== null) await takeEverywhere(`browser ${browser}`, OF_BROWSER)
      else if (user !== null) await takeEverywhere(`user ${user}`, OF_USER)
      const { isWrong, result } = await sign((userId) => (browser === null ? takeEverywhere(`codes of ${userId}`, OF_CODES) : Promise.resolve()))
      if (!isWrong) await giveBack()
      return result
    } catch (error) {
      // The server failed, so nobody knows whether the attempt was right.
      if (!(error instanceof IamError)) await giveBack()
      throw error
    }
  }
}
