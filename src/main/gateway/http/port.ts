/**
 * uWebSockets.js lets any number of sockets of one user share a port. Gateway threads need that. But a second node on
 * the same port would be no error either, and clients would reach one or the other. So a process checks the port before
 * its first gateway listens.
 */
import net from 'node:net'

/** A free port, for threads that will share it. */
export function anyPort(host: string): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = net.createServer()
    server.once('error', reject)
    server.listen({ host, port: 0, exclusive: true }, () => {
      const { port } = server.address() as net.AddressInfo
      server.close(() => {
        resolve(port)
      })
    })
  })
}

/** @throws Error (code EADDRINUSE, EACCES, EADDRNOTAVAIL …) when the address cannot be bound by this process alone */
export function assertPortFree({ host, port }: { host: string; port: number }): Promise<void> {
  if (port === 0) return Promise.resolve()
  return new Promise((resolve, reject) => {
    const server = net.createServer()
    server.once('error', reject)
    server.listen({ host, port, exclusive: true }, () => {
      server.close(() => {
        resolve()
      })
    })
  })
}
