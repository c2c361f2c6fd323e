/** A gateway over the in-memory store on a port of its own, with clients. */
import assert from 'node:assert/strict'
import { S3Client, type S3ClientConfig } from '@aws-sdk/client-s3'
import { type FeatureOptions, gatewayFeatures } from '../../../src/main/features/gateway-features.ts'
import { createGateway, type Gateway, type GatewayOptions } from '../../../src/main/gateway/index.ts'
import { MemoryDirectory } from './memory-directory.ts'
import { MemoryStore } from './memory-store.ts'

export const ACCESS_KEY = 'AKIDTEST00000000'
export const SECRET_KEY = 'secret/of+the/tests'

export interface Harness {
  gateway: Gateway
  directory: MemoryDirectory
  store: MemoryStore
  port: number
  endpoint: string
  /** What the gateway has reported so far. */
  counters(): Counters
  /** Every line logged, for tests that nothing secret is in them. */
  lines: { level: string; fields: object; message: string }[]
  client(config?: S3ClientConfig): S3Client
  /** Drains, and asserts that nothing was left open. */
  stop(): Promise<void>
}

export interface Counters {
  active: number
  connections: number
  /** Answered requests, by operation and status. */
  requests: Record<string, Record<number, number>>
  receivedBytes: number
  sentBytes: number
  aborted: number
  /** Answers that ended early because the rest of the object could not be read. */
  cut: number
  limited: Record<string, number>
}

export async function startHarness(options: Partial<GatewayOptions> & FeatureOptions = {}): Promise<Harness> {
  const directory = new MemoryDirectory()
  directory.addApp(ACCESS_KEY, ['a newer secret', SECRET_KEY])
  const store = new MemoryStore(directory)
  const lines: Harness['lines'] = []
  const log =
    (level: string) =>
    (fields: object, message: string): void => {
      lines.push({ level, fields, message })
    }
  let keptBytes = 0
  const intake = {
    pressure: () => 0,
    take: (bytes: number) => (keptBytes += bytes) > 0,
    free: (bytes: number) => void (keptBytes -= bytes),
  }
  const counters = {
    connections: 0,
    receivedBytes: 0,
    sentBytes: 0,
    aborted: 0,
    requests: {} as Counters['requests'],
    limited: {} as Counters['limited'],
  }
  const gateway = createGateway({
    features: gatewayFeatures(options),
    store,
    directory,
    region: 'local',
    listen: { host: '127.0.0.1', port: 0 },
    tls: null,
    s3Domain: 's3.test',
    intake,
    logger: { debug: log('debug'), info: log('info'), warn: log('warn'), error: log('error') },
    onConnection: (change) => void (counters.connections += change),
    onLimited: (limit) => void (counters.limited[limit] = (counters.limited[limit] ?? 0) + 1),
    onRequest: ({ operation, status, receivedBytes, sentBytes, aborted }) => {
      counters.receivedBytes += receivedBytes
      counters.sentBytes += sentBytes
      if (aborted) counters.aborted++
      else (counters.requests[operation] ??= {})[status] = (counters.requests[operation]?.[status] ?? 0) + 1
    },
    ...options,
  })
  const { port } = await gateway.listen()
  const endpoint = `${options.tls == null ? 'http' : 'https'}://127.0.0.1:${port}`
  const clients: S3Client[] = []
  return {
    gateway,
    directory,
    store,
    port,
    endpoint,
    lines,
    counters: () => ({
      ...structuredClone(counters),
      active: gateway.active,
      cut: lines.filter(({ message }) => message.startsWith('an answer was cut')).length,
    }),
    client(config = {}) {
      const client = new S3Client({
        endpoint,
        region: 'us-east-1',
        forcePathStyle: true,
        maxAttempts: 1,
        credentials: { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY },
        ...config,
      })
      clients.push(client)
      return client
    },
    async stop() {
      for (const client of clients) client.destroy()
      await gateway.drain(2_000)
      assert.equal(store.openSinks, 0, 'a sink was neither finished nor aborted')
      assert.equal(store.openSources, 0, 'a source was not closed')
      assert.equal(gateway.active, 0, 'a request was left over')
      assert.equal(keptBytes, 0, 'the memory of a body was not freed')
      const text = JSON.stringify(lines, (_key, value: unknown) =>
        value instanceof Error ? `${value.message} ${value.stack ?? ''}` : value,
      )
      assert.ok(!text.includes(SECRET_KEY), 'a secret was logged')
    },
  }
}
