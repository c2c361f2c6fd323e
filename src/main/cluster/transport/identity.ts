/**
 * A node's identity is an Ed25519 key, and its libp2p peer id is the node's id. A signature with this key proves who
 * wrote a message, even when other nodes pass it on.
 */
import { createPrivateKey, createPublicKey, sign, verify, type KeyObject } from 'node:crypto'
import { generateKeyPairFromSeed, privateKeyFromProtobuf } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey, peerIdFromString } from '@libp2p/peer-id'
import type { PrivateKey } from '@libp2p/interface'
import { BoundedMap } from '../../../shared/cache/bounded-map.ts'
import type { NodeId } from '../../../shared/ids.ts'

/** The fixed DER prefixes that go before the 32 bytes of an Ed25519 seed or public key (RFC 8410). */
const PRIVATE_DER = Buffer.from('302e020100300506032b657004220420', 'hex')
const PUBLIC_DER = Buffer.from('302a300506032b6570032100', 'hex')
const SEED_BYTES = 32
const SIGNATURE_BYTES = 64
/** The size of the cache of peers' public keys. */
const MAX_KNOWN_KEYS = 16_384

export interface NodeIdentity {
  readonly nodeId: NodeId
  /** The 32 secret bytes of the key. The Rust addon uses the same key for its connections that carry shards. */
  readonly seed: Uint8Array
  readonly privateKey: PrivateKey
  /** Returns the Ed25519 signature of the bytes. It is 64 bytes long. */
  sign(bytes: Uint8Array): Uint8Array
}

/** Parses a private key in libp2p's protobuf form. @throws Error if it is not a valid Ed25519 key */
export function identityFromProtobuf(bytes: Uint8Array): NodeIdentity {
  const privateKey = privateKeyFromProtobuf(bytes)
  if (privateKey.type !== 'Ed25519') throw new Error(`a node's key is Ed25519, not ${privateKey.type}`)
  // libp2p's raw private key is the seed followed by the public key. Take only the seed.
  return identity(privateKey, privateKey.raw.slice(0, SEED_BYTES))
}

export async function identityFromSeed(seed: Uint8Array): Promise<NodeIdentity> {
  return identity(await generateKeyPairFromSeed('Ed25519', seed), seed)
}

function identity(privateKey: PrivateKey, seed: Uint8Array): NodeIdentity {
  const key = createPrivateKey({ key: Buffer.concat([PRIVATE_DER, seed]), format: 'der', type: 'pkcs8' })
  return {
    nodeId: peerIdFromPrivateKey(privateKey).toString() as NodeId,
    seed,
    privateKey,
    sign: (bytes) => sign(null, bytes, key),
  }
}

const publicKeys = new BoundedMap<string, KeyObject | null>(MAX_KNOWN_KEYS)

/** Whether `signature` is a valid signature of `bytes` by the node `nodeId`. Returns false for a malformed node id. */
export function signedBy(nodeId: string, bytes: Uint8Array, signature: Uint8Array): boolean {
  const key = publicKeyOf(nodeId)
  return key !== null && signature.length === SIGNATURE_BYTES && verify(null, bytes, key, signature)
}

/** Whether the text is the peer id of an Ed25519 key. */
export const isNodeId = (text: string): text is NodeId => publicKeyOf(text) !== null

function publicKeyOf(nodeId: string): KeyObject | null {
  const known = publicKeys.get(nodeId)
  if (known !== undefined) return known
  const key = parsePublicKey(nodeId)
  publicKeys.set(nodeId, key)
  return key
}

function parsePublicKey(nodeId: string): KeyObject | null {
  let peerId
  try {
    peerId = peerIdFromString(nodeId)
  } catch {
    return null
  }
  // A peer id can be written in several encodings. Accept only the canonical one, so that each node has exactly one id.
  if (peerId.type !== 'Ed25519' || peerId.toString() !== nodeId) return null
  return createPublicKey({ key: Buffer.concat([PUBLIC_DER, peerId.publicKey.raw]), format: 'der', type: 'spki' })
}
