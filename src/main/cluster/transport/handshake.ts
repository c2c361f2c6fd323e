/**
 * Both sides of a new connection prove that they know the cluster's secret, the dialler first.
 *
 *   dialler            listener
 *   hello      ->
 *              <-      hello             now both know whether version, deployment and region fit
 *   proof      ->                        HMAC-SHA256(secret; role, both nonces, both peer ids, deployment, region)
 *              <-      proof | refused
 *   done       ->                        or refused
 *
 * libp2p's TLS has already proven both peer ids. They are part of the HMAC, so nobody in the middle can forward a
 * proof. The first secret of the list is proven, and any of the list is accepted. So the secret can be changed node by
 * node.
 */
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import type { DeploymentId, NodeId } from '../../../shared/ids.ts'
import { OwnRemoval, PeerRefusal, type PeerIdentity, type RefusalKind } from './contract.ts'
import { FrameError, type FrameChannel } from './frames.ts'
import { HANDSHAKE_STEP_MS, OLDEST_PROTOCOL_VERSION, PROTOCOL_VERSION } from './limits.ts'

export type HandshakeRole = 'dialler' | 'listener'

/** A node's description of itself, and the secrets that it proves and accepts. */
export interface Credentials {
  nodeId: NodeId
  processId: string
  deploymentId: DeploymentId
  region: string
  /** The node proves that it knows the first secret. It accepts a proof of any of the secrets. */
  clusterSecrets: readonly string[]
}

export interface HandshakeOptions {
  /**
   * Decides whether to refuse a peer. It is called only after the peer has proven the cluster secret, so that unknown
   * nodes cannot learn the reason for a refusal.
   */
  refuse?: (peer: PeerIdentity) => Promise<PeerRefusal | null>
  signal?: AbortSignal
  /** The timeout for each message. @default HANDSHAKE_STEP_MS */
  stepMs?: number
  /** Wall clock. @default Date.now */
  nowMs?: () => number
}

interface Hello {
  oldest: number
  newest: number
  nonce: string
  processId: string
  deploymentId: string
  region: string
  clockMs: number
}

const NONCE_BYTES = 32
const LABEL = 'anvil cluster handshake'
const MAX_NAME_CHARACTERS = 128

/**
 * Runs one side of the handshake. `remote` is the peer id that TLS has proven. The channel cannot be used afterwards.
 * @throws PeerRefusal
 */
export async function handshake(
  channel: FrameChannel,
  role: HandshakeRole,
  ours: Credentials,
  remote: NodeId,
  options: HandshakeOptions = {},
): Promise<PeerIdentity> {
  try {
    const peer = await new Handshake(channel, role, ours, remote, options).run()
    await channel.end()
    return peer
  } catch (error) {
    const refusal = asRefusal(error)
    // After a refusal, close the channel gracefully. An abort could discard the message that tells the peer the reason.
    if (error instanceof PeerRefusal) await channel.end().catch(() => channel.abort(refusal))
    else channel.abort(refusal)
    throw refusal
  }
}

class Handshake {
  readonly #channel: FrameChannel
  readonly #role: HandshakeRole
  readonly #ours: Credentials
  readonly #remote: NodeId
  readonly #options: HandshakeOptions
  readonly #nonce = randomBytes(NONCE_BYTES).toString('base64')
  readonly #nowMs: () => number

  constructor(
    channel: FrameChannel,
    role: HandshakeRole,
    ours: Credentials,
    remote: NodeId,
    options: HandshakeOptions,
  ) {
    this.#channel = channel
    this.#role = role
    this.#ours = ours
    this.#remote = remote
    this.#options = options
    this.#nowMs = options.nowMs ?? Date.now
  }

  async run(): Promise<PeerIdentity> {
    return this.#role === 'dialler' ? this.#dial() : this.#listen()
  }

  async #dial(): Promise<PeerIdentity> {
    const sentMs = this.#nowMs()
    this.#send(this.#hello())
    const theirs = parseHello(await this.#receive())
    const heardMs = this.#nowMs()
    const peer = this.#compare(theirs, (sentMs + heardMs) / 2, Math.abs(heardMs - sentMs) / 2)
    this.#send({ proof: this.#proof(this.#ours.clusterSecrets[0]!, 'dialler', theirs) })
    this.#check(await this.#receive(), 'listener', theirs)
    await this.#judge(peer)
    this.#send({ done: true })
    return peer
  }

  async #listen(): Promise<PeerIdentity> {
    const theirs = parseHello(await this.#receive())
    const heardMs = this.#nowMs()
    this.#send(this.#hello())
    const peer = this.#compare(theirs, heardMs, 0)
    // The peer's hello carried its clock time, for measuring the clock difference. The network delay makes that
    // measurement uncertain. Estimate the delay from the next round trip: our hello out, the peer's proof back.
    const proof = await this.#receive()
    peer.uncertaintyMs = Math.abs(this.#nowMs() - heardMs)
    this.#check(proof, 'dialler', theirs)
    await this.#judge(peer)
    this.#send({ proof: this.#proof(this.#ours.clusterSecrets[0]!, 'listener', theirs) })
    const last = await this.#receive()
    if (last['done'] !== true) throw new PeerRefusal('protocol', 'did not end the handshake')
    return peer
  }

  async #judge(peer: PeerIdentity): Promise<void> {
    const refusal = (await this.#options.refuse?.(peer)) ?? null
    if (refusal !== null) throw this.#refuse(refusal)
  }

  #hello(): Hello {
    const { processId, deploymentId, region } = this.#ours
    return {
      oldest: OLDEST_PROTOCOL_VERSION,
      newest: PROTOCOL_VERSION,
      nonce: this.#nonce,
      processId,
      deploymentId,
      region,
      clockMs: this.#nowMs(),
    }
  }

  /**
   * Checks that the peer has a compatible version, and the same deployment and region. Both sides run this check on the
   * same two hello messages, so no refusal message is needed.
   */
  #compare(theirs: Hello, ourClockMs: number, uncertaintyMs: number): PeerIdentity {
    const protocolVersion = Math.min(PROTOCOL_VERSION, theirs.newest)
    if (protocolVersion < OLDEST_PROTOCOL_VERSION || protocolVersion < theirs.oldest) {
      throw new PeerRefusal(
        'protocol',
        `speaks versions ${theirs.oldest} to ${theirs.newest} of the protocol between nodes, ` +
          `this one ${OLDEST_PROTOCOL_VERSION} to ${PROTOCOL_VERSION}: upgrade one version at a time`,
      )
    }
    const { deploymentId, region } = this.#ours
    if (theirs.deploymentId !== deploymentId) {
      throw new PeerRefusal(
        'wrong-deployment',
        `belongs to deployment ${theirs.deploymentId}, this node to ${deploymentId}`,
      )
    }
    if (theirs.region !== region) {
      throw new PeerRefusal(
        'wrong-region',
        `is in region ${theirs.region}, this node in ${region}: only nodes of one region are peers`,
      )
    }
    return {
      nodeId: this.#remote,
      processId: theirs.processId,
      protocolVersion,
      clockAheadMs: Math.round(theirs.clockMs - ourClockMs),
      uncertaintyMs: Math.round(uncertaintyMs),
    }
  }

  #proof(secret: string, prover: HandshakeRole, theirs: Hello): string {
    const [dialler, listener] = this.#role === 'dialler' ? (['ours', 'theirs'] as const) : (['theirs', 'ours'] as const)
    const sides = {
      ours: { id: this.#ours.nodeId, hello: this.#nonce },
      theirs: { id: this.#remote, hello: theirs.nonce },
    }
    const mac = createHmac('sha256', secret)
    // Each field begins with its length, so that no two lists of fields give the same bytes.
    for (const field of [
      LABEL,
      prover,
      sides[dialler].hello,
      sides[listener].hello,
      sides[dialler].id,
      sides[listener].id,
      this.#ours.deploymentId,
      this.#ours.region,
    ]) {
      const bytes = Buffer.from(field)
      const length = Buffer.alloc(4)
      length.writeUInt32BE(bytes.length)
      mac.update(length).update(bytes)
    }
    return mac.digest('base64')
  }

  #check(message: Message, prover: HandshakeRole, theirs: Hello): void {
    const given = Buffer.from(textOf(message, 'proof'), 'base64')
    const known = this.#ours.clusterSecrets.map((secret) => {
      const wanted = Buffer.from(this.#proof(secret, prover, theirs), 'base64')
      return wanted.length === given.length && timingSafeEqual(wanted, given)
    })
    if (!known.includes(true))
      throw this.#refuse(
        new PeerRefusal('wrong-secret', 'does not know the secret of this cluster: ANVIL_CLUSTER_SECRET differs'),
      )
  }

  #refuse(refusal: PeerRefusal): PeerRefusal {
    this.#send({ refused: refusal.kind })
    return refusal
  }

  #send(message: object): void {
    this.#channel.send(Buffer.from(JSON.stringify(message)))
  }

  async #receive(): Promise<Message> {
    const stepMs = this.#options.stepMs ?? HANDSHAKE_STEP_MS
    const step = AbortSignal.timeout(stepMs)
    const { signal } = this.#options
    let bytes
    try {
      bytes = await this.#channel.receive(signal === undefined ? step : AbortSignal.any([signal, step]))
    } catch (error) {
      if (step.aborted)
        throw new PeerRefusal('unreachable', `answers too late: no word of the handshake within ${stepMs} ms`, {
          cause: error,
        })
      throw error
    }
    if (bytes === null)
      throw new PeerRefusal('unreachable', 'ended the handshake, or lost the connection, without a word')
    const message = parseMessage(bytes)
    const refused = message['refused']
    if (refused !== undefined) throw refusedBy(refused)
    return message
  }
}

/** Turns the refusal that a peer has sent into an error for this node's operator. */
function refusedBy(kind: unknown): PeerRefusal {
  switch (kind) {
    case 'wrong-secret':
      return new PeerRefusal('wrong-secret', 'refuses this node: ANVIL_CLUSTER_SECRET differs')
    case 'duplicate-node':
      return new PeerRefusal(
        'duplicate-node',
        'refuses this node: another live process has the same node id. Was ANVIL_STATE_DIR copied to another host?',
      )
    case 'unregistered':
      return new PeerRefusal(
        'unregistered',
        'does not know this node yet: this node is not registered in the regional database that the other one ' +
          'uses (REGIONAL_DATABASE_URL), or that database is away',
      )
    case 'removed':
      return new OwnRemoval(
        'removed',
        'refuses this node: it was removed from the cluster. To join again it needs a new identity: stop it, ' +
          'delete ANVIL_STATE_DIR/node.key, and start it',
      )
    default:
      return new PeerRefusal('protocol', 'refuses this node')
  }
}

function asRefusal(error: unknown): PeerRefusal {
  if (error instanceof PeerRefusal) return error
  const kind: RefusalKind = error instanceof FrameError ? 'protocol' : 'unreachable'
  return new PeerRefusal(
    kind,
    kind === 'protocol'
      ? `does not keep to the protocol: ${(error as Error).message}`
      : 'the connection broke during the handshake',
    { cause: error },
  )
}

// ---- Parsing of untrusted messages

type Message = Record<string, unknown>

function parseMessage(bytes: Uint8Array): Message {
  let value: unknown
  try {
    value = JSON.parse(Buffer.from(bytes).toString('utf8'))
  } catch (error) {
    throw new FrameError('not JSON', { cause: error })
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw new FrameError('not an object')
  return value as Message
}

function parseHello(message: Message): Hello {
  const nonce = textOf(message, 'nonce')
  if (Buffer.from(nonce, 'base64').length !== NONCE_BYTES) throw new FrameError('a nonce of the wrong length')
  return {
    oldest: integerOf(message, 'oldest'),
    newest: integerOf(message, 'newest'),
    nonce,
    processId: textOf(message, 'processId'),
    deploymentId: textOf(message, 'deploymentId'),
    region: textOf(message, 'region'),
    clockMs: integerOf(message, 'clockMs'),
  }
}

function textOf(message: Message, name: string): string {
  const value = message[name]
  // The text goes into log lines, so it must be printable and short.
  if (
    typeof value !== 'string' ||
    value.length === 0 ||
    value.length > MAX_NAME_CHARACTERS ||
    !/^[\x21-\x7e]+$/.test(value)
  )
    throw new FrameError(`no ${name}`)
  return value
}

function integerOf(message: Message, name: string): number {
  const value = message[name]
  if (!Number.isSafeInteger(value)) throw new FrameError(`no ${name}`)
  return value as number
}
