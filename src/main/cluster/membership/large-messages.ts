/**
 * Sends messages that exceed a packet, each as a request. A table of ten thousand members takes some fifty of them, and
 * a peer takes only a few requests at a time, so the others wait here.
 */
import type { NodeId } from '../../../shared/ids.ts'

/** Requests to one peer at a time. A peer takes MAX_REQUESTS_PER_PEER, and not only gossip makes requests. */
export const REQUESTS_AT_ONCE = 4
/**
 * The most bytes that wait for one peer: twice the size of one answer of the core. More is dropped, and comes with the
 * next comparison of tables.
 */
const MAX_WAITING_BYTES = 16 * 1024 * 1024

interface Peer {
  readonly waiting: Uint8Array[]
  waitingBytes: number
  sending: number
}

export interface LargeMessagesOptions {
  request(to: NodeId, bytes: Uint8Array): Promise<unknown>
  /** A message was not delivered. Everything else that waited for this peer is dropped with it. */
  lost(to: NodeId, error: unknown): void
}

export class LargeMessages {
  readonly #options: LargeMessagesOptions
  readonly #peers = new Map<NodeId, Peer>()

  constructor(options: LargeMessagesOptions) {
    this.#options = options
  }

  send(to: NodeId, bytes: Uint8Array): void {
    let peer = this.#peers.get(to)
    if (peer === undefined) this.#peers.set(to, (peer = { waiting: [], waitingBytes: 0, sending: 0 }))
    if (peer.waitingBytes + bytes.length > MAX_WAITING_BYTES) {
      this.#options.lost(to, new Error(`${peer.waitingBytes} bytes wait for this peer already`))
      return
    }
    peer.waiting.push(bytes)
    peer.waitingBytes += bytes.length
    if (peer.sending < REQUESTS_AT_ONCE) void this.#sendAll(to, peer)
  }

  async #sendAll(to: NodeId, peer: Peer): Promise<void> {
    peer.sending++
    try {
      for (let next = peer.waiting.shift(); next !== undefined; next = peer.waiting.shift()) {
        peer.waitingBytes -= next.length
        await this.#options.request(to, next)
      }
    } catch (error) {
      peer.waiting.length = 0
      peer.waitingBytes = 0
      this.#options.lost(to, error)
    } finally {
      peer.sending--
      if (peer.sending === 0 && peer.waiting.length === 0) this.#peers.delete(to)
    }
  }
}
