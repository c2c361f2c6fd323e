/**
 * A thread that sends signed S3 requests with autocannon. It answers each ThreadOrder with a ThreadResult. No other
 * file loads autocannon.
 *
 * autocannon is made for small requests that are all the same. So this file replaces some methods of its connections.
 */
import autocannon, { type Client } from 'autocannon'
import { hash, randomBytes } from 'node:crypto'
import { createRequire } from 'node:module'
import net from 'node:net'
import tls from 'node:tls'
import { parentPort } from 'node:worker_threads'
import type { ThreadOrder, ThreadResult } from './load-generator.ts'
import { requestHeads } from './request-heads.ts'

const require = createRequire(import.meta.url)
const { HTTPParser } = createRequire(require.resolve('autocannon'))('http-parser-js') as {
  HTTPParser: { RESPONSE: string; kOnBody: number; kOnHeadersComplete: number }
}

/** A request counts as failed if it gets no response within this time. */
const TIMEOUT_SECONDS = 120
/**
 * autocannon requires a duration for each run. We pass this very long one, because we end the run ourselves when
 * `ThreadOrder.limit` is reached.
 */
const ENDLESS_SECONDS = 7 * 24 * 3600
/** How often autocannon checks whether it should stop. */
const SAMPLE_MS = 25
/**
 * The pause before reconnecting after a connection has failed. Without it, a node that is down would be flooded with
 * connection attempts.
 */
const RECONNECT_MS = 50

/** The size of the buffer for reading from sockets. */
const READ_BYTES = 256 * 1024

const NO_BODY = { bytes: Buffer.alloc(0), sha256: hash('sha256', '') }
/** The cached request body. All PUTs of the same size send the same random bytes. */
let lastBody = NO_BODY

readIntoOneBuffer()
parentPort!.on('message', (order: ThreadOrder) => run(order, (result) => parentPort!.postMessage(result)))

const nowMs = (): number => performance.timeOrigin + performance.now()

function run(order: ThreadOrder, done: (result: ThreadResult) => void): void {
  const { load, nodes, limit, started } = order
  const body = load.operation === 'PUT' ? bodyOf(load.sizeBytes) : NO_BODY
  const heads = nodes.map((node) => requestHeads(order, node, body.sha256))
  const latenciesMs: number[] = []
  const failures: Record<string, number> = {}
  const fail = (reason: string): void => void (failures[reason] = (failures[reason] ?? 0) + 1)
  const cpuBefore = process.threadCpuUsage()
  let beganMs: number | undefined
  let endedMs = 0
  let opened = 0
  let closed = 0

  /** Returns the number of the next request, or null if the run has reached its limit of time or requests. */
  const nextNumber = (): number | null => {
    const now = nowMs()
    beganMs ??= now
    if ('durationMs' in limit && now - beganMs >= limit.durationMs) return null
    const number = Atomics.add(started, 0, 1)
    return 'requests' in limit && number >= limit.requests ? null : number
  }
  const setupClient = (client: Client): void => {
    // autocannon assigns its connections to the URLs round-robin. Do the same here, so that each request is signed for
    // the node that receives it.
    const headOf = heads[opened++ % heads.length]!
    sendOwnRequests(client, body.bytes, () => {
      const number = nextNumber()
      return number === null ? null : headOf(number)
    })
    reportLostRequests(client, fail)
    // `skipBodies` replaces handlers of autocannon's HTTP parser. autocannon sets these handlers only after
    // `setupClient` has returned, so the call must wait for a microtask.
    queueMicrotask(() => skipBodies(client, load.operation === 'HEAD'))
    client.on('response', (status, _bytes, durationMs) => {
      if (status >= 200 && status < 300) latenciesMs.push(durationMs)
      else fail(String(status))
    })
    client.on('done', () => {
      endedMs = nowMs()
      if (++closed === load.connections) setImmediate(() => instance.stop())
    })
  }
  const instance = autocannon(
    {
      url: nodes.map(({ endpoint }) => endpoint),
      connections: load.connections,
      timeout: TIMEOUT_SECONDS,
      duration: ENDLESS_SECONDS,
      sampleInt: SAMPLE_MS,
      skipAggregateResult: true,
      setupClient,
    },
    (error) => {
      if (error !== null) throw error
      const { user, system } = process.threadCpuUsage(cpuBefore)
      const cpuSeconds = (user + system) / 1e6
      done({ beganMs: beganMs!, endedMs, latenciesMs: Float64Array.from(latenciesMs), failures, cpuSeconds })
    },
  )
}

function bodyOf(sizeBytes: number): typeof NO_BODY {
  if (lastBody.bytes.length !== sizeBytes) {
    const bytes = randomBytes(sizeBytes)
    lastBody = { bytes, sha256: hash('sha256', bytes) }
  }
  return lastBody
}

/**
 * Makes a connection send our own signed request heads, each followed by the same `body` buffer. autocannon's own code
 * would copy the body for every request.
 * @param nextHead returns null when the connection should close
 */
function sendOwnRequests(client: Client, body: Buffer, nextHead: () => string | null): void {
  const send = client._doRequest.bind(client)
  client.getRequestBuffer = () => body
  client._doRequest = () => {
    const head = nextHead()
    if (head === null) return client.destroy()
    client.conn.cork()
    client.conn.write(head)
    send()
    client.conn.uncork()
  }
}

/**
 * Counts a request as failed when its connection breaks. Without this, autocannon would keep the lost request in its
 * queue, and measure the next response from the start time of the lost request.
 */
function reportLostRequests(client: Client, fail: (reason: string) => void): void {
  const connect = client._connect.bind(client)
  let reason: string | null = null
  client.on('connError', (error) => (reason = (error as NodeJS.ErrnoException).code ?? error.message))
  client.on('timeout', () => fail('timeout'))
  const reconnect = (): void => {
    if (client.pipelinedRequests.size() > 0) fail(reason ?? 'connection closed')
    reason = null
    client._destroyConnection()
    client.parser.initialize(HTTPParser.RESPONSE)
    setTimeout(connect, RECONNECT_MS)
  }
  client._connect = () => {
    client._connect = reconnect
    connect()
  }
}

/**
 * Makes the parser discard response bodies. By default, autocannon collects each body in a string. It also waits for a
 * body after a HEAD response, which has none.
 */
function skipBodies({ parser }: Client, isHead: boolean): void {
  parser[HTTPParser.kOnBody] = () => {}
  if (!isHead) return
  const complete = parser[HTTPParser.kOnHeadersComplete]!
  parser[HTTPParser.kOnHeadersComplete] = (headers) => {
    complete(headers)
    return true
  }
}

/**
 * Makes all sockets of this thread read into one shared buffer. By default, Node.js allocates a new buffer for
 * each 64 KiB. Garbage-collecting these buffers takes more CPU than the server needs to send the data. autocannon has
 * no socket options, so this function replaces `net.connect` and `tls.connect`.
 */
function readIntoOneBuffer(): void {
  const buffer = Buffer.allocUnsafe(READ_BYTES)
  const reading = <Options>(connect: (options: Options) => net.Socket, options: Options): net.Socket => {
    const callback = (bytes: number): boolean => socket.emit('data', buffer.subarray(0, bytes))
    const socket = connect({ ...options, onread: { buffer, callback } })
    return socket
  }
  const connectSecurely = tls.connect
  Object.assign(net, {
    connect: (port: number, host: string) => reading<net.NetConnectOpts>(net.createConnection, { port, host }),
  })
  Object.assign(tls, {
    connect: (port: number, host: string, options: tls.ConnectionOptions) =>
      reading<tls.ConnectionOptions>(connectSecurely, { ...options, port, host }),
  })
}
