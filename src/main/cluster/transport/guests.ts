/**
 * A guest is a host that does not know the cluster secret yet. It may send one kind of request: the one with which it
 * joins by a token. TLS proves both node ids, as on every connection.
 */
import type { Libp2p } from '@libp2p/interface'
import type { NodeId } from '../../../shared/ids.ts'
import type { Logger } from '../../../shared/logger.ts'
import { parseAddress } from './addresses.ts'
import type { RequestHandler } from './contract.ts'
import { dial } from './dial.ts'
import { startLibp2p, type Libp2pNodeOptions } from './libp2p-node.ts'
import { MAX_GUEST_REQUEST_BYTES, MAX_GUEST_REQUESTS, PROOF_TIMEOUT_MS } from './limits.ts'
import { answerRequest, requestProtocol, sendRequest } from './requests.ts'

const PROTOCOL = 'join'

export interface Guest {
  /** The UDP port on which the guest listens, so that the other side can check it. */
  port: number
  /** @throws PeerRefusal if that node does not answer at these addresses, Error if the request fails */
  ask(nodeId: NodeId, addrs: readonly string[], body: Uint8Array): Promise<Uint8Array>
  close(): Promise<void>
}

export async function startGuest(options: Libp2pNodeOptions): Promise<Guest> {
  const node = await startLibp2p(options)
  return {
    port: options.listen.port || parseAddress(node.getMultiaddrs()[0]!.toString())!.port,
    async ask(nodeId, addrs, body) {
      const signal = AbortSignal.timeout(2 * PROOF_TIMEOUT_MS)
      const connection = await dial(node, addrs, nodeId, signal)
      try {
        return await sendRequest(connection, PROTOCOL, body, signal)
      } finally {
        connection.abort(new Error('the request has ended'))
      }
    },
    close: async () => node.stop(),
  }
}

export async function handleGuests(node: Libp2p, handler: RequestHandler, logger: Logger): Promise<void> {
  let running = 0
  const limited: RequestHandler = async (from, body) => {
    if (running >= MAX_GUEST_REQUESTS) throw new Error('too many hosts are joining at once')
    running++
    try {
      return await handler(from, body)
    } catch (error) {
      logger.warn({ err: error, peer: from }, 'the request of a new host has failed')
      throw new Error('its log has the reason', { cause: error })
    } finally {
      running--
    }
  }
  await node.handle(
    requestProtocol(PROTOCOL),
    async (stream, { remotePeer }) => {
      await answerRequest(stream, remotePeer.toString() as NodeId, limited, MAX_GUEST_REQUEST_BYTES).catch(
        (error: Error) => stream.abort(error),
      )
    },
    { maxInboundStreams: 1 },
  )
}
