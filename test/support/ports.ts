/** Ports for real processes. */
import { createSocket } from 'node:dgram'
import { createServer } from 'node:net'
import { randomInt } from 'node:crypto'

/** Browsers and `fetch` refuse some ports (https://fetch.spec.whatwg.org/#port-blocking). This is the highest of them. */
const HIGHEST_BLOCKED_PORT = 10_080

/**
 * A port of the loopback address that nobody listens on, for TCP and UDP. No other test process gets it while this one
 * lives. It lies below the range of outgoing connections, so it is still free when a node restarts.
 */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = randomInt(HIGHEST_BLOCKED_PORT + 1, 32_000)
    if (await reservePort(port)) return port
  }
}

/** Reserves a port until this process ends. Returns false if the port is reserved or in use. */
export async function reservePort(port: number): Promise<boolean> {
  return (await lock(port)) && (await tcpFree(port)) && (await udpFree(port))
}

/** The lock is an abstract Unix socket: only one can have a name, and Linux frees the name when the process ends. */
const lock = (port: number): Promise<boolean> =>
  new Promise((resolve, reject) => {
    const server = createServer().unref()
    server.once('error', (error: NodeJS.ErrnoException) =>
      error.code === 'EADDRINUSE' ? resolve(false) : reject(error),
    )
    server.listen(`\0anvil-test-port-${port}`, () => resolve(true))
  })

const tcpFree = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })

const udpFree = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = createSocket('udp4')
    socket.once('error', () => resolve(false))
    socket.bind(port, '127.0.0.1', () => socket.close(() => resolve(true)))
  })
