/**
 * Slows down people who guess passwords. Each address has some free wrong attempts on each node, and gets a new one
 * from time to time. Each user also has free wrong attempts, for all addresses and all nodes together: the global
 * database counts them. These limits alone would let strangers lock a user out. So the browsers in which the user has
 * signed in before have limits of their own (known-browsers.ts). They share these limits: otherwise each sign-in would
 * give further attempts.
 */
import { clientNetwork } from '../../shared/client-network.ts'
import { IamError } from '../../shared/s3/iam-error.ts'
import { type Allowance, type AttemptCounter, attemptsInMemory } from './wrong-attempts.ts'

const OF_ADDRESS: Allowance = { free: 20, everyMs: 30_000 }
/** This is more than a single address may use, so no single address can lock a user out. */
const OF_USER: Allowance = { free: 60, everyMs: 5_000 }
const OF_BROWSERS: Allowance = { free: 20, everyMs: 30_000 }
/** For one-time codes. Only a person who has the password or an access key can guess them. */
const OF_CODES: Allowance = { free: 10, everyMs: 600_000 }

export class Guesses {
  readonly #own: AttemptCounter
  readonly #shared: AttemptCounter

  /**
   * @param shared counts the attempts at all nodes
   * @param own counts those at this node
   */
  constructor(shared: AttemptCounter, own = attemptsInMemory()) {
    this.#shared = shared
    this.#own = own
  }

  /**
   * Runs an attempt. The attempt counts as wrong until the result is known, so that attempts at the same time count as
   * well.
   * @param user the user whose password is tried; null for a secret that nobody can guess. Then only the address counts
   * @param browser from `knownBrowser`; null if the browser is not known
   * @param sign makes the attempt. It must call `tryCode` with the id of the user before it looks at a one-time code.
   *   Its errors are passed on
   * @throws IamError TooManyAttempts if there were too many wrong attempts
   */
  async attempt<T>(
    { address, user, browser }: { address: string; user: string | null; browser: string | null },
    sign: (tryCode: (userId: string) => Promise<void>) => Promise<{ isWrong: boolean; result: T }>,
  ): Promise<T> {
    const counted: (() => Promise<void>)[] = []
    const take = async (counter: AttemptCounter, name: string, allowance: Allowance): Promise<void> => {
      const waitMs = await counter.take(name, allowance)
      if (waitMs > 0)
        throw new IamError(
          'TooManyAttempts',
          429,
          'There were too many wrong attempts. Wait a little, and try again.',
          { retrySeconds: Math.ceil(waitMs / 1000) },
        )
      counted.push(() => counter.giveBack(name, allowance))
    }
    /** Counts at this node first. Once this node refuses attempts, further ones do not reach the database. */
    const takeEverywhere = async (name: string, allowance: Allowance): Promise<void> => {
      await take(this.#own, name, allowance)
      await take(this.#shared, name, allowance)
    }
    // If this fails, the attempt counts as wrong for some seconds more, which is no reason to refuse somebody who has
    // signed in.
    const giveBack = (): Promise<unknown> => Promise.allSettled(counted.map((one) => one()))

    try {
      if (browser === null) await take(this.#own, `address ${clientNetwork(address)}`, OF_ADDRESS)
      if (browser !== null) await takeEverywhere(`browsers of ${browser}`, OF_BROWSERS)
      else if (user !== null) await takeEverywhere(`user ${user}`, OF_USER)
      const { isWrong, result } = await sign((userId) =>
        takeEverywhere(`codes of ${userId}${browser === null ? '' : ' in known browsers'}`, OF_CODES),
      )
      if (!isWrong) await giveBack()
      return result
    } catch (error) {
      // The server failed, so nobody knows whether the attempt was right.
      if (!(error instanceof IamError)) await giveBack()
      throw error
    }
  }
}
