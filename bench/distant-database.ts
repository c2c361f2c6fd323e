/** A Postgres of its own for one node, behind a proxy that adds a delay to each round trip. */
import { once } from 'node:events'
import net from 'node:net'
import { freePort } from '../test/support/ports.ts'
import { startPostgres } from '../test/support/postgres.ts'

export interface DistantDatabase {
  env: Record<string, string>
  pid: number
  stop(): Promise<void>
}

export async function startDistantDatabase(delayMs: number): Promise<DistantDatabase> {
  const tcp = { port: await freePort(), user: 'anvil', password: 'bench' }
  const postgres = await startPostgres({ settings: { fsync: 'on', shared_buffers: '256MB' }, tcp })
  for (const name of ['anvil_global', 'anvil_regional']) await postgres.database(name)
  const proxy = net.createServer({ noDelay: true }, (node) => {
    const server = net.connect({ port: tcp.port, host: '127.0.0.1', noDelay: true })
    node.on('data', (bytes) => setTimeout(() => server.write(bytes), delayMs))
    server.pipe(node)
    for (const [one, other] of [
      [node, server],
      [server, node],
    ] as const)
      one.on('error', () => other.destroy()).on('close', () => other.destroy())
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const url = `postgres://${tcp.user}:${tcp.password}@127.0.0.1:${(proxy.address() as net.AddressInfo).port}`
  return {
    env: {
      GLOBAL_DATABASE_URL: `${url}/anvil_global`,
      REGIONAL_DATABASE_URL: `${url}/anvil_regional`,
      REGION: 'us-east-1',
      JWT_SECRET: 'a-secret-for-the-benchmark-alone',
      ANVIL_CLUSTER_SECRET: 'a-secret-for-the-benchmark-alone',
      ANVIL_SECRET_ENCRYPTION_KEY: '0123456789abcdef'.repeat(4),
      ANVIL_METADATA_COPIES: '0',
    },
    pid: postgres.pid(),
    async stop() {
      proxy.close()
      await postgres.stop()
    },
  }
}
