/** Makes invitations, and answers the hosts that come with one. */
import { createHash, randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { AdminError } from '../../shared/admin-error.ts'
import { formatCount } from '../../shared/amounts.ts'
import { parseDatabaseUrl } from '../../shared/database-url.ts'
import { AnvilError } from '../../shared/errors.ts'
import type { DeploymentId, NodeId } from '../../shared/ids.ts'
import type { Happening } from '../../shared/journal.ts'
import { markOfSecret } from '../../shared/secret-mark.ts'
import { commandLine } from '../../shared/text/command.ts'
import { parseAddress } from '../cluster/transport/addresses.ts'
import { PeerRefusal, type Transport } from '../cluster/transport/contract.ts'
import { secretsOf } from '../config/kept-settings.ts'
import type { MetadataPart } from '../metadata/contract.ts'
import type { MirrorParts } from '../mirror/host.ts'
import { INVITATION, type Invitation, type JoinRequest, type JoinResponse, type Welcome } from './contract.ts'
import { SECRET_BYTES, tokenText } from './token.ts'

export interface InviterOptions extends MirrorParts {
  deploymentId: DeploymentId
  /** The settings of this node that are the same on every node. */
  shared: Readonly<Record<string, string>>
  addrs: readonly string[]
  transport: Pick<Transport, 'handleGuests' | 'reach'>
  metadata: MetadataPart<{ invitations: 'add' | 'bindTo' | 'check' | 'use'; nodes: 'register' }>
  note(happening: Happening): void
}

/** Until its first start, a new node counts as one whose lease has just been renewed. */
const FIRST_LEASE_MS = 30_000
const NEW_TOKEN = 'make a new one with `anvil cluster invite`'
const REFUSALS = {
  unknown: `this cluster does not know the token: ${NEW_TOKEN}`,
  expired: `the token has expired: ${NEW_TOKEN}`,
  revoked: `the token was revoked by a command, the removal of a node, or a new secret: ${NEW_TOKEN}`,
  used: `the token has been used already: ${NEW_TOKEN}`,
  removed: 'this node was removed from the cluster: empty ANVIL_STATE_DIR, and use a new token',
}

export class Inviter {
  readonly #options: InviterOptions
  readonly #secretMark: string

  constructor(options: InviterOptions) {
    this.#options = options
    // With the random encryption key in it, a reader of the database cannot use the mark to guess a weak secret.
    this.#secretMark = markOfSecret(JSON.stringify(secretsOf(options.node.config)))
  }

  async start(): Promise<void> {
    const { metadata, node } = this.#options
    // Each use of a token compares the marks too, so the node can start without this.
    await metadata.invitations
      .bindTo(this.#secretMark)
      .catch((error: unknown) => node.logger.warn({ err: error }, 'the invitations were not compared with the secrets'))
    await this.#options.transport.handleGuests(async (from, body) =>
      Buffer.from(JSON.stringify(await this.#answer(from, body))),
    )
  }

  /** @throws AdminError, AnvilError MetadataUnavailable */
  async invite({ validMs = INVITATION.validMs, uses = 1 }: { validMs?: number; uses?: number }): Promise<Invitation> {
    const { node, place, logs, metadata, deploymentId, addrs, note } = this.#options
    const secret = randomBytes(SECRET_BYTES)
    const expiresMs = await metadata.invitations.add(digestOf(secret), validMs, uses, this.#secretMark)
    if (place.host !== null && node.cluster.content === null) {
      node.cluster.begin(deploymentId)
      place.offer()
      await logs.look()
    }
    const until = new Date(expiresMs).toISOString()
    note({ kind: 'invitation', details: { uses, until }, text: `${formatCount(uses, 'host')} may join until ${until}` })
    const token = tokenText({ deploymentId, secret, inviter: node.nodeId, addrs })
    return {
      token,
      expiresMs,
      uses,
      command: commandLine`anvil --join ${token}`,
      dockerCommand:
        commandLine`docker run -d --name anvil --restart unless-stopped --network host -e ANVIL_JOIN=${token} ` +
        '-e ANVIL_CONSOLE_BIND_ADDR=127.0.0.1:9001 -v anvil-data:/data -v anvil-state:/state localhost/anvil',
      ports: this.#ports(),
      warnings: this.#warnings(),
    }
  }

  #ports(): string[] {
    const { node, addrs } = this.#options
    const ports = new Set(addrs.map((addr) => parseAddress(addr)!.port))
    return [
      `UDP ${[...ports].join(', ')} between all hosts, in both directions`,
      ...[...new Set(this.#servers())].map((server) => `TCP from the new host to Postgres at ${server}`),
      `TCP ${node.config.http.port} for S3 clients`,
    ]
  }

  #servers(): string[] {
    const { globalDatabaseUrl, regionalDatabaseUrl } = this.#options.node.config
    return [globalDatabaseUrl, regionalDatabaseUrl].flatMap((url) => parseDatabaseUrl(url ?? '')?.server ?? [])
  }

  #warnings(): string[] {
    const { node, addrs } = this.#options
    const hosts = addrs.map((addr) => parseAddress(addr)!.host)
    const isContainer = existsSync('/.dockerenv') || existsSync('/run/.containerenv')
    const isBridged = isContainer && hosts.length === 1 && /^(172\.(1[7-9]|2\d|3[01])|10\.8[89])\./.test(hosts[0]!)
    const set = 'PUBLIC_ADDRS=/ip4/ADDRESS/udp/7443/quic-v1'
    return [
      ...(hosts.every((host) => /^(127\.|::1$|localhost$)/.test(host))
        ? [`This node has only the address ${hosts.join(', ')}. For another host, set QUIC_BIND_ADDR and PUBLIC_ADDRS.`]
        : []),
      ...(isBridged
        ? [
            `${hosts[0]} may be reachable only inside this host. If so, run this container with --network host, ` +
              `or with -p 7443:7443/udp -e ${set}.`,
          ]
        : []),
      ...(node.config.tls === null
        ? []
        : ['This node serves TLS. Give the new one its own ANVIL_TLS_CERT_FILE and ANVIL_TLS_KEY_FILE.']),
    ]
  }

  async #answer(from: NodeId, body: Uint8Array): Promise<JoinResponse> {
    try {
      return { welcome: await this.#welcome(from, parseRequest(body)) }
    } catch (error) {
      if (AnvilError.is(error, 'MetadataUnavailable')) return { refusal: 'its database is away: try again' }
      if (error instanceof AdminError) return { refusal: error.message }
      throw error
    }
  }

  async #welcome(from: NodeId, { step, secret, obeysLease, ...registration }: JoinRequest): Promise<Welcome> {
    const { node, place, metadata, transport, shared, addrs } = this.#options
    const digest = digestOf(Buffer.from(secret, 'hex'))
    const requireValid = (state: 'valid' | keyof typeof REFUSALS): void => {
      if (state !== 'valid') throw new AdminError(REFUSALS[state])
    }
    requireValid(await metadata.invitations.check(digest, from, this.#secretMark))
    if (place.current.isLeased === true && obeysLease !== true)
      throw new AdminError('the cluster uses automatic failover, which this version of Anvil lacks: upgrade this host')
    await transport.reach(from, registration.addrs).catch((error: unknown) => {
      if (!(error instanceof PeerRefusal)) throw error
      throw new AdminError(
        `it cannot reach this host at ${registration.addrs.join(', ')} (${error.message}). ` +
          'Open that UDP port, or set PUBLIC_ADDRS to the address at which the other hosts reach this one',
      )
    })
    requireValid(await metadata.invitations.use(digest, from, this.#secretMark))
    if (step === 'enter') {
      if (!(await metadata.nodes.register({ ...registration, nodeId: from }, FIRST_LEASE_MS)))
        throw new AdminError(REFUSALS.removed)
      node.cluster.begin(this.#options.deploymentId)
      node.cluster.setNodes({ [from]: registration.addrs })
    }
    const { [from]: _, ...others } = node.cluster.content?.nodes ?? {}
    return {
      settings: { ...shared, REGION: node.config.region, ...secretsOf(node.config) },
      place: place.isOverridden ? { ...place.current, host: null, urls: null } : place.current,
      nodes: { ...others, [node.nodeId]: addrs },
    }
  }
}

const digestOf = (secret: Buffer): Buffer => createHash('sha256').update(secret).digest()

/** Anybody on the network can send this. @throws AdminError */
function parseRequest(body: Uint8Array): JoinRequest {
  const malformed = new AdminError('it does not understand the request: use the same version of Anvil')
  let parsed: Partial<JoinRequest> | null
  try {
    parsed = JSON.parse(Buffer.from(body).toString()) as Partial<JoinRequest> | null
  } catch {
    throw malformed
  }
  const { step, secret, addrs, grpcAddr, zone, version, obeysLease } = parsed ?? {}
  const isText = (value: unknown): value is string => typeof value === 'string' && !/\p{Cc}/u.test(value)
  const hasAddrs = Array.isArray(addrs) && addrs.length > 0 && addrs.every((one) => isText(one) && parseAddress(one))
  if ((step !== 'ask' && step !== 'enter') || !hasAddrs) throw malformed
  if (!isText(secret) || !isText(grpcAddr) || !isText(zone) || !isText(version)) throw malformed
  return { step, secret, addrs, grpcAddr, zone, version, obeysLease: obeysLease === true }
}
