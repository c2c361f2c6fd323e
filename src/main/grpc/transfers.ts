/**
 * Bounds the memory of calls. grpc-js collects a whole message before any service sees it, so the gateway's own limits
 * come too late for that memory.
 */
import { type ServerInterceptor, ServerInterceptingCall, status } from '@grpc/grpc-js'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { ServerHttp2Stream } from 'node:http2'
import { clientNetwork } from '../../shared/client-network.ts'
import { MAX_GRPC_TRANSFERS, MIB } from '../../shared/limits.ts'
import { addressOf } from './caller.ts'

const OBJECTS = '/anvil.v1.ObjectService/'

/** Refuses calls beyond MAX_GRPC_TRANSFERS. A call counts until its request has arrived; one for objects, to its end. */
export function limitTransfers(): ServerInterceptor {
  const open = new Map<string, number>()
  let total = 0
  const add = (client: string, change: number): void => {
    total += change
    const count = (open.get(client) ?? 0) + change
    if (count === 0) open.delete(client)
    else open.set(client, count)
  }
  return ({ path }, call) => {
    const client = clientNetwork(addressOf(call.getPeer()))
    let isCounted = false
    const release = (): void => {
      if (isCounted) add(client, -1)
      isCounted = false
    }
    return new ServerInterceptingCall(call, {
      start: (next) =>
        next({
          onReceiveMetadata(metadata, pass) {
            if ((open.get(client) ?? 0) >= (total < MAX_GRPC_TRANSFERS ? MAX_GRPC_TRANSFERS / 2 : 2))
              return call.sendStatus({ code: status.RESOURCE_EXHAUSTED, details: 'SlowDown: too many calls at once' })
            isCounted = true
            add(client, 1)
            pass(metadata)
          },
          onReceiveHalfClose(pass) {
            if (!path.startsWith(OBJECTS)) release()
            pass()
          },
          // grpc-js reports every end of a call as a cancellation.
          onCancel: release,
        }),
    })
  }
}

/** How many bytes of an upload may be on their way. HTTP/2's default of 64 KiB would allow 64 MB/s at a 1 ms round trip. */
const WINDOW_BYTES = MIB
const NEW_STREAM = 'http2.server.stream.created'

/**
 * Enlarges HTTP/2's flow control windows for the connections of this thread. The server of grpc-js has no option for
 * that. Returns a function that undoes the subscription.
 */
export function widenWindows(): () => void {
  const widened = new WeakSet<object>()
  const widen = (message: unknown): void => {
    const { session } = (message as { stream: ServerHttp2Stream }).stream
    if (session === undefined || session.destroyed || widened.has(session)) return
    widened.add(session)
    session.settings({ initialWindowSize: WINDOW_BYTES })
    session.setLocalWindowSize(4 * WINDOW_BYTES)
  }
  subscribe(NEW_STREAM, widen)
  return () => void unsubscribe(NEW_STREAM, widen)
}
