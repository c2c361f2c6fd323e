/** Hashes and checks passwords with argon2id (RFC 9106), using the parameters that OWASP recommends. */
import { argon2, randomBytes, timingSafeEqual, type Argon2Parameters } from 'node:crypto'
import { promisify } from 'node:util'
import pLimit from 'p-limit'
import { AnvilError } from '../../shared/errors.ts'

const COST = { memory: 19 * 1024, passes: 2, parallelism: 1 }
const HASH_BYTES = 32
const SALT_BYTES = 16
/**
 * How many passwords are hashed at the same time. A limit is needed, because each hash takes 19 MiB and about 20 ms of
 * CPU, and anybody can send sign-in attempts.
 */
const MAX_CONCURRENT_HASHES = 2
/** How many passwords may wait to be hashed. Further attempts are refused. */
const MAX_WAITING = 50

const derive = promisify(argon2)
const limit = pLimit(MAX_CONCURRENT_HASHES)

/**
 * Computes an argon2id hash. If MAX_CONCURRENT_HASHES hashes are already running, it first waits in a queue.
 * @throws AnvilError SlowDown if too many are waiting
 */
async function hashOf(parameters: Argon2Parameters): Promise<Buffer> {
  if (limit.pendingCount >= MAX_WAITING) throw new AnvilError('SlowDown', 'too many passwords are being checked')
  return limit(() => derive('argon2id', parameters))
}

/** Returns the text to store: `$argon2id$v=19$m=…,t=…,p=…$salt$hash`. @throws AnvilError SlowDown */
export async function hashPassword(password: string): Promise<string> {
  const nonce = randomBytes(SALT_BYTES)
  const hash = await hashOf({ message: password.normalize('NFKC'), nonce, tagLength: HASH_BYTES, ...COST })
  return storedText(nonce, hash)
}

/**
 * Checks a password against its stored hash.
 * @param kept the stored text, or null if there is no such user. The check takes equally long in both cases.
 * @throws AnvilError SlowDown
 */
export async function isPassword(password: string, kept: string | null): Promise<boolean> {
  const [, memory, passes, parallelism, salt, hash] =
    /^\$argon2id\$v=19\$m=(\d+),t=(\d+),p=(\d+)\$([^$]+)\$([^$]+)$/.exec(kept ?? DUMMY_HASH) ?? []
  if (hash === undefined || salt === undefined)
    throw new Error('a stored password has a format that this version does not know')
  const wanted = Buffer.from(hash, 'base64')
  const found = await hashOf({
    message: password.normalize('NFKC'),
    nonce: Buffer.from(salt, 'base64'),
    tagLength: wanted.length,
    memory: Number(memory),
    passes: Number(passes),
    parallelism: Number(parallelism),
  })
  return timingSafeEqual(found, wanted) && kept !== null
}

const base64 = (bytes: Buffer): string => bytes.toString('base64').replace(/=+$/, '')

const storedText = (salt: Buffer, hash: Buffer): string =>
  `$argon2id$v=19$m=${COST.memory},t=${COST.passes},p=${COST.parallelism}$${base64(salt)}$${base64(hash)}`

/**
 * For an unknown user, the password is checked against this hash. So the response time does not reveal whether the user
 * exists.
 */
const DUMMY_HASH = storedText(randomBytes(SALT_BYTES), randomBytes(HASH_BYTES))
