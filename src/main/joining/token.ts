/** The token of an invitation. It names the node that has made it, so a new host accepts an answer from no other. */
import { crc32 } from 'node:zlib'
import { AdminError } from '../../shared/admin-error.ts'
import type { DeploymentId, NodeId } from '../../shared/ids.ts'
import { parseAddress } from '../cluster/transport/addresses.ts'
import { isNodeId } from '../cluster/transport/identity.ts'

export interface Token {
  deploymentId: DeploymentId
  /** SECRET_BYTES random bytes. */
  secret: Buffer
  /** The id of a node is its public key. */
  inviter: NodeId
  addrs: readonly string[]
}

export const SECRET_BYTES = 16
const PREFIX = 'anvil1.'
const ID_BYTES = 16
const CHECK_BYTES = 4
const DEFAULT_ENDING = '/udp/7443/quic-v1'

export function tokenText({ deploymentId, secret, inviter, addrs }: Token): string {
  const names = [inviter, ...addrs.map((addr) => addr.replace(DEFAULT_ENDING, ''))].join(' ')
  const body = Buffer.concat([Buffer.from(deploymentId, 'hex'), secret, Buffer.from(names)])
  const check = Buffer.alloc(CHECK_BYTES)
  check.writeUInt32BE(crc32(body))
  return PREFIX + Buffer.concat([check, body]).toString('base64url')
}

/** Spaces, line breaks and quotes are ignored, because terminals and mail add them. @throws AdminError */
export function parseToken(given: string): Token {
  const text = given.replaceAll(/[\s"']/g, '')
  if (!text.startsWith(PREFIX))
    throw new AdminError(
      `this is no token of an invitation: \`anvil cluster invite\` prints one that begins with ${PREFIX}`,
    )
  const bytes = Buffer.from(text.slice(PREFIX.length), 'base64url')
  const body = bytes.subarray(CHECK_BYTES)
  const [inviter = '', ...short] = body
    .subarray(ID_BYTES + SECRET_BYTES)
    .toString()
    .split(' ')
  const addrs = short.map((addr) => (addr.includes('/udp/') ? addr : addr + DEFAULT_ENDING))
  const isWhole = addrs.length > 0 && bytes.readUInt32BE() === crc32(body)
  if (!isWhole || !isNodeId(inviter) || addrs.some((addr) => parseAddress(addr) === null))
    throw new AdminError('the token is damaged or cut off: copy all of it')
  return {
    deploymentId: body.subarray(0, ID_BYTES).toString('hex') as DeploymentId,
    secret: body.subarray(ID_BYTES, ID_BYTES + SECRET_BYTES),
    inviter,
    addrs,
  }
}
