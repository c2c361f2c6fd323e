/**
 * Bounds the memory of calls. grpc-js collects a whole message before any service sees it, so the gateway's own limits
 * come too late for that memory.
 */
import { type ServerInterceptor, ServerInterceptingCall, status } from '@grpc/grpc-js'
import { subscribe } from 'node:diagnostics_channel'
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import { clientNetwork } from '../../shared/client-network.ts'
import { BODY_WINDOW_MS, MAX_GRPC_TRANSFERS, MIB } from '../../shared/limits.ts'
import type { Proxies } from '../gateway/http/proxies.ts'
import { addressOf } from './caller.ts'
import { decodeInTurns, readInPieces } from './decoding.ts'

const OBJECTS = '/anvil.v1.ObjectService/'

/**
 * Refuses calls beyond MAX_GRPC_TRANSFERS. A call of ObjectService counts until it ends. Any other call counts until its
 * request has arrived.
 */
export function limitTransfers(proxies: Proxies): ServerInterceptor {
  const open = new Map<string, number>()
  let total = 0
  const add = (client: string, change: number): void => {
    total += change
    const count = (open.get(client) ?? 0) + change
    if (count === 0) open.delete(client)
    else open.set(client, count)
  }
  return ({ path, requestStream }, call) => {
    const dropMessages = decodeInTurns(call)
    let counted: string | null = null
    const refuse = (code: status, details: string): void => call.sendStatus({ code, details })
    // The gateway sees a call only when its request has arrived, and cannot cut off a slow client before that.
    const late = setTimeout(refuse, BODY_WINDOW_MS, status.DEADLINE_EXCEEDED, 'the request has not arrived').unref()
    const release = (): void => {
      clearTimeout(late)
      if (counted !== null) add(counted, -1)
      counted = null
    }
    return new ServerInterceptingCall(call, {
      start: (next) =>
        next({
          onReceiveMetadata(metadata, pass) {
            const forwardedFor = metadata.get('x-forwarded-for').join()
            const client = clientNetwork(proxies.client(addressOf(call.getPeer()), forwardedFor))
            if ((open.get(client) ?? 0) >= (total < MAX_GRPC_TRANSFERS ? MAX_GRPC_TRANSFERS / 2 : 2))
              return refuse(status.RESOURCE_EXHAUSTED, 'SlowDown: too many calls at once')
            add((counted = client), 1)
            pass(metadata)
          },
          onReceiveMessage(message, pass) {
            if (requestStream) clearTimeout(late)
            pass(message)
          },
          onReceiveHalfClose(pass) {
            if (path.startsWith(OBJECTS)) clearTimeout(late)
            else release()
            pass()
          },
          // grpc-js reports every end of a call as a cancellation.
          onCancel() {
            dropMessages()
            release()
          },
        }),
    })
  }
}

/** How many bytes of an upload may be on their way. HTTP/2's default of 64 KiB would allow 64 MB/s at a 1 ms round trip. */
const WINDOW_BYTES = MIB

/** Adjusts the HTTP/2 streams of this thread where the server of grpc-js has no option. */
export function adjustStreams(): void {
  const widened = new WeakSet<object>()
  subscribe('http2.server.stream.created', (message) => {
    const { stream, headers } = message as { stream: ServerHttp2Stream; headers: IncomingHttpHeaders }
    if ((headers['grpc-encoding'] ?? 'identity') !== 'identity') readInPieces(stream)
    const { session } = stream
    if (session === undefined || session.destroyed || widened.has(session)) return
    widened.add(session)
    session.settings({ initialWindowSize: WINDOW_BYTES })
    session.setLocalWindowSize(4 * WINDOW_BYTES)
  })
}
