/**
 * The keyring of a running node. The key that it wraps with can change, for all threads at the same moment (rule
 * `encryption-keys`).
 */
import { keyringWrappingWith, KeyringError, type EncryptionKey, type Keyring } from './keyring.ts'

export interface NodeKeyring extends Keyring {
  /** The ids of all keys, in the order of the setting. */
  readonly keyIds: readonly string[]
  /** The state that the keyrings of all threads share. */
  readonly memory: SharedArrayBuffer
  /** Makes all threads wrap with this key. Before the first call, nothing can be wrapped. */
  switchTo(keyId: string): void
  /** Runs `work` with a keyring that keeps the current key. That key counts as used until `work` has ended. */
  holding<T>(work: (keyring: Keyring) => Promise<T>): Promise<T>
  /** The ids of the current key, and of the keys that any thread still holds. */
  usedKeyIds(): string[]
}

/** The first number in the shared memory is the position of the current key, counted from 1. */
const CURRENT = 0

/** @param memory that of another thread's keyring with the same keys. @default this is the first thread */
export function createNodeKeyring(
  keys: readonly EncryptionKey[],
  memory = new SharedArrayBuffer((1 + keys.length) * Int32Array.BYTES_PER_ELEMENT),
): NodeKeyring {
  // After CURRENT, the number at the position of each key counts its holders.
  const state = new Int32Array(memory)
  const keyIds = keys.map(({ id }) => id)
  const keyrings = keyIds.map((id) => keyringWrappingWith(keys, id))
  const at = (position: number): Keyring => {
    const keyring = keyrings[position - 1]
    if (keyring === undefined) throw new KeyringError('this node has not chosen its encryption key yet')
    return keyring
  }
  const current = (): number => Atomics.load(state, CURRENT)

  return {
    keyIds,
    memory,
    get currentKeyId() {
      return at(current()).currentKeyId
    },
    wrap: (secret, purpose) => at(current()).wrap(secret, purpose),
    unwrap: (keyId, wrapped, purpose) => at(1).unwrap(keyId, wrapped, purpose),
    switchTo: (keyId) => void Atomics.store(state, CURRENT, keyIds.indexOf(keyId) + 1),
    async holding(work) {
      for (;;) {
        const position = current()
        const keyring = at(position)
        Atomics.add(state, position, 1)
        try {
          // Another thread may have switched, and found no holder, just before the count went up.
          if (current() === position) return await work(keyring)
        } finally {
          Atomics.sub(state, position, 1)
        }
      }
    },
    usedKeyIds: () => keyIds.filter((_, i) => i + 1 === current() || Atomics.load(state, i + 1) > 0),
  }
}
