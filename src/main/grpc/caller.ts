/** Identifies the caller by the token in `authorization: Bearer TOKEN`, and checks whether it may make the call. */
import { type Metadata, status } from '@grpc/grpc-js'
import { isIP } from 'node:net'
import { isLoopback } from '../../shared/loopback.ts'
import { accountOf, compilePolicy, isAllowed, type Policy } from '../access/index.ts'
import { RequestHeaders } from '../gateway/http/headers.ts'
import type { RequestPeer } from '../gateway/http/proxies.ts'
import { tokenOfHeader } from '../s3/bearer-token.ts'
import type { Challenges } from './challenges.ts'
import { RpcError } from './errors.ts'
import { verifyToken, type Role, type VerifiedToken } from './tokens.ts'

export interface Authority {
  jwtSecret: string
  challenges: Challenges
  hasTls: boolean
}

/**
 * Whether nobody on the network can read this call, because it uses TLS or comes from this host. Only such a call may
 * carry a secret key, or a token that is valid for more than one call.
 */
export const isConfidential = (call: { getPeer(): string }, { hasTls }: Pick<Authority, 'hasTls'>): boolean =>
  hasTls || isLoopback(addressOf(call.getPeer()))

/** Returns the IP address of a peer without the port, or '' if its connection has closed. */
export function addressOf(peer: string): string {
  const address = peer.replace(/^\[|\]?:\d+$/g, '')
  return isIP(address) === 0 ? '' : address
}

export interface Peer {
  metadata: Metadata
  getPeer(): string
  getHost(): string
}

/** The metadata that describes the client. Policies, access logs and traces use it. */
const CLIENT_METADATA = ['user-agent', 'x-forwarded-for', 'x-forwarded-proto', 'traceparent']

/** Describes the client of a call as the gateway sees the client of an HTTP request. */
export function peerOf(call: Peer, secure: boolean): RequestPeer {
  const headers = RequestHeaders.of([['host', call.getHost()]])
  for (const name of CLIENT_METADATA) for (const value of call.metadata.get(name)) headers.add(name, String(value))
  return { remoteAddress: addressOf(call.getPeer()), secure, headers }
}

const noToken = (): never => {
  throw new RpcError(status.UNAUTHENTICATED, 'the call needs the metadata authorization: Bearer TOKEN')
}

/** Returns the token of a call, if it has one. @throws RpcError UNAUTHENTICATED if the scheme is not Bearer */
export function tokenOf(metadata: Metadata): string | undefined {
  const [header] = metadata.get('authorization')
  return header === undefined ? undefined : (tokenOfHeader(String(header)) ?? noToken())
}

/**
 * The permissions of each role. A token with the role `app` allows nothing here, because the permissions of an access
 * key cover only buckets and objects.
 */
const POLICIES: Record<Role, Policy> = {
  admin: compilePolicy({ Statement: { Effect: 'Allow', Action: 'anvil:*', Resource: '*' } }, 'identity'),
  app: compilePolicy({ Statement: [] }, 'identity'),
}

/** The account id that the policies above use for the cluster. No tenant has this id. */
const OPERATOR = accountOf(0)

/** Whether the caller may call a method. `/anvil.v1.ClusterService/GetStatus` is the action `anvil:GetStatus`. */
const mayCall = ({ role, subject }: VerifiedToken, path: string): boolean =>
  isAllowed(
    {
      principal: { account: OPERATOR, arn: `arn:aws:iam::${OPERATOR}:${role}/${subject}` },
      action: `anvil:${path.slice(path.lastIndexOf('/') + 1)}`,
      resource: 'arn:aws:anvil:::cluster',
      values: () => undefined,
    },
    OPERATOR,
    { identity: POLICIES[role], resource: [] },
  )

/** Checks the token and the permission of a call. @throws RpcError UNAUTHENTICATED, PERMISSION_DENIED */
export async function authorize(
  call: { metadata: Metadata; getPath(): string; getPeer(): string },
  authority: Authority,
): Promise<VerifiedToken> {
  const { jwtSecret, challenges } = authority
  const caller = await verifyToken(jwtSecret, tokenOf(call.metadata) ?? noToken())
  if (!mayCall(caller, call.getPath())) throw new RpcError(status.PERMISSION_DENIED, 'only administrators may do this')
  if (caller.call === undefined && isConfidential(call, authority)) return caller
  if (caller.call?.path !== call.getPath() || !challenges.use(caller.call.challenge)) {
    throw new RpcError(
      status.UNAUTHENTICATED,
      'the token is not for this call: each call needs a token of its own, with a new challenge of this node',
    )
  }
  return caller
}
