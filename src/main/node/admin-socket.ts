/**
 * The admin socket, ANVIL_STATE_DIR/admin.sock. `anvil admin` on the same host uses it to see and control the running
 * node. It serves HTTP with JSON on a Unix socket that only the node's user and root can open.
 */
import type { Server } from 'node:http'
import { http } from '../../shared/s3/light-http.ts'
import { chmodSync, rmSync, existsSync } from 'node:fs'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { AdminError } from '../../shared/admin-error.ts'
import { AnvilError } from '../../shared/errors.ts'
import type { Logger } from '../../shared/logger.ts'
import { adminSocketPath } from './admin-socket-path.ts'

export type AdminHandler = (query: URLSearchParams, body: unknown) => unknown

/** Handlers by method and path, such as `GET /status`. They may be added while the socket is open. `*` gets all others. */
export type AdminRoutes = Record<string, AdminHandler>

/** On Linux, the path of a Unix socket (`sun_path`) holds 108 bytes, including the final NUL. */
const MAX_SOCKET_PATH_BYTES = 107

export async function openAdminSocket(
  stateDir: string,
  routes: AdminRoutes,
  logger: Logger,
): Promise<{ close(): Promise<void> }> {
  const path = adminSocketPath(stateDir)
  if (Buffer.byteLength(path) > MAX_SOCKET_PATH_BYTES) {
    logger.warn(
      { path },
      'the path of the state folder is too long for an admin socket: `anvil admin background` will not find this node',
    )
    return { close: () => Promise.resolve() }
  }
  if (existsSync(path) && !(await answers(path))) rmSync(path)
  const server = http.createServer((request, response) => {
    const url = URL.parse(request.url!, 'http://node')
    const handler = url === null ? undefined : (routes[`${request.method} ${url.pathname}`] ?? routes['*'])
    const send = (status: number, body: unknown): void => {
      response.writeHead(status, { 'content-type': 'application/json' })
      response.end(`${JSON.stringify(body)}\n`)
    }
    if (url === null || handler === undefined) return send(404, { error: `no ${request.method} ${request.url}` })
    text(request)
      .then((body) => handler(url.searchParams, body === '' ? null : JSON.parse(body)))
      .then((body) => send(200, body ?? {}))
      .catch((error: unknown) => {
        if (!(error instanceof AdminError || AnvilError.is(error, 'InvalidRequest')))
          logger.error({ err: error, request: request.url }, 'admin request failed')
        if (response.headersSent) response.destroy()
        else send(500, { error: error instanceof Error ? error.message : String(error) })
      })
  })
  await listen(server, path)
  chmodSync(path, 0o600)
  return {
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve())
        server.closeAllConnections()
      }),
  }
}

function listen(server: Server, path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject)
    server.listen(path, () => {
      server.off('error', reject)
      resolve()
    })
  })
}

/** Whether a live process listens on a socket. */
function answers(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path, () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', () => resolve(false))
  })
}
