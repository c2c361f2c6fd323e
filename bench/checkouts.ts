/**
 * Two checkouts of Anvil side by side, for a change that should make small requests cheaper. Prints what this checkout
 * needs, divided by what the other one needs.
 *
 *   node scripts/node24.mjs bench/checkouts.ts ../other --loads HEAD,GET:4,PUT:4:1 --drives 1 --slices 40
 *
 * A load is an operation, the KiB of an object, and the connections. Both nodes run at the same time and take turns of
 * a fraction of a second, so that whatever else the machine does costs both the same. The requests are signed before,
 * and the client hardly reads the answers: most of the CPU is left to the nodes.
 */
import net from 'node:net'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { bytes } from '../test/support/bytes.ts'
import { s3Path, sha256Hex, sign, UNSIGNED } from '../test/support/sigv4.ts'
import { startAnvil } from './anvil-target.ts'
import { KIB } from './cases.ts'
import { BUCKET, createBucket, fill } from './measure.ts'
import { aligned, median } from './report.ts'
import type { Target } from './target.ts'

const OBJECTS = 1000
const SLICE_MS = 400
/**
 * V8 compiles code that ran often enough. Before that, a request costs twice as much. One connection would take minutes
 * for so many.
 */
const WARM_UP_REQUESTS = 10_000
const WARM_UP_TURNS = 20

const {
  values: options,
  positionals: [other],
} = parseArgs({
  allowPositionals: true,
  options: {
    loads: { type: 'string', default: 'HEAD:4:16,GET:4:16,GET:64:16,PUT:4:16' },
    drives: { type: 'string', default: '1' },
    slices: { type: 'string', default: '40' },
  },
})
if (other === undefined) throw new Error('name the folder of the other checkout')

interface Turn {
  requests: number
  elapsedMs: number
  nodeSeconds: number
  databaseSeconds: number
}

class Load {
  readonly #target: Target
  readonly #requests: Buffer[]
  readonly #sockets: net.Socket[]
  #next = 0
  #answered = 0
  #running = 0
  #isOver = true
  #done = (): void => {}

  private constructor(target: Target, requests: Buffer[], sockets: net.Socket[]) {
    this.#target = target
    this.#requests = requests
    this.#sockets = sockets
    for (const socket of sockets) this.#read(socket)
  }

  static async open(target: Target, operation: string, sizeBytes: number, connections: number): Promise<Load> {
    const body = operation === 'PUT' ? bytes(sizeBytes) : Buffer.alloc(0)
    const requests = Array.from({ length: OBJECTS }, (_, i) => {
      const path = s3Path(BUCKET, `get${sizeBytes}/${i}`)
      const headers = {
        host: `127.0.0.1:${target.port}`,
        ...(operation === 'PUT' ? { 'content-length': String(sizeBytes) } : {}),
      }
      const signed = sign({
        method: operation,
        path,
        headers,
        payloadHash: operation === 'PUT' ? sha256Hex(body) : UNSIGNED,
        credentials: target.credentials,
      })
      return Buffer.concat([
        Buffer.from(
          `${operation} ${path} HTTP/1.1\r\n${Object.entries(signed.headers)
            .map(([name, value]) => `${name}: ${value}\r\n`)
            .join('')}\r\n`,
        ),
        body,
      ])
    })
    const sockets = await Promise.all(
      Array.from(
        { length: connections },
        () =>
          new Promise<net.Socket>((opened, reject) => {
            const socket = net
              .connect({ port: target.port, host: '127.0.0.1', noDelay: true }, () => opened(socket))
              .once('error', reject)
          }),
      ),
    )
    return new Load(target, requests, sockets)
  }

  #read(socket: net.Socket): void {
    /** Bytes of the answer that are still to come; -1: its head. */
    let left = -1
    socket.on('data', (chunk) => {
      if (left < 0) {
        const end = chunk.indexOf('\r\n\r\n') + 4
        const head = chunk.toString('latin1', 0, end)
        if (end < 4 || !head.startsWith('HTTP/1.1 200'))
          throw new Error(`${this.#target.name} answered ${chunk.toString('latin1', 0, 500)}`)
        const isHead = this.#requests[0]![0] === 0x48
        left = end + (isHead ? 0 : Number(/\r\ncontent-length: (\d+)/i.exec(head)?.[1] ?? 0))
      }
      left -= chunk.length
      if (left > 0) return
      left = -1
      this.#answered++
      if (!this.#isOver) this.#send(socket)
      else if (--this.#running === 0) this.#done()
    })
  }

  #send(socket: net.Socket): void {
    socket.write(this.#requests[this.#next++ % this.#requests.length]!)
  }

  async turn(): Promise<Turn> {
    const before = this.#target.cpu()
    const startedMs = performance.now()
    this.#answered = 0
    this.#isOver = false
    this.#running = this.#sockets.length
    const done = new Promise<void>((over) => (this.#done = over))
    for (const socket of this.#sockets) this.#send(socket)
    setTimeout(() => (this.#isOver = true), SLICE_MS)
    await done
    const elapsedMs = performance.now() - startedMs
    const after = this.#target.cpu()
    return {
      requests: this.#answered,
      elapsedMs,
      nodeSeconds: after.server - before.server,
      databaseSeconds: after.database - before.database,
    }
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy()
  }
}

/** /proc counts CPU in steps of 10 ms, so turns are added up before they are divided. */
const GROUP = 5

async function compare(
  targets: readonly Target[],
  operation: string,
  kib: number,
  connections: number,
): Promise<string[]> {
  const loads = await Promise.all(targets.map((target) => Load.open(target, operation, kib * KIB, connections)))
  for (const load of loads) {
    for (let turn = 0, requests = 0; turn < WARM_UP_TURNS && requests < WARM_UP_REQUESTS; turn++)
      requests += (await load.turn()).requests
  }
  const turns: Turn[][] = [[], []]
  for (let slice = 0; slice < Number(options.slices); slice++) {
    // Each goes first as often as the other.
    for (const index of slice % 2 === 0 ? [0, 1] : [1, 0]) turns[index]!.push(await loads[index]!.turn())
  }
  for (const load of loads) load.close()
  const sum = (list: Turn[], figure: (turn: Turn) => number): number =>
    list.reduce((total, turn) => total + figure(turn), 0)
  const each =
    (figure: (turn: Turn) => number) =>
    (list: Turn[]): number =>
      sum(list, figure) / sum(list, ({ requests }) => requests)
  const ratio = (figure: (list: Turn[]) => number): string => {
    const groups = Array.from({ length: Math.floor(turns[0]!.length / GROUP) }, (_, i) =>
      turns.map((list) => figure(list.slice(i * GROUP, (i + 1) * GROUP))),
    )
    return median(groups.map(([mine, others]) => mine! / others!)).toFixed(2)
  }
  const cpu = each(({ nodeSeconds, databaseSeconds }) => nodeSeconds + databaseSeconds)
  return [
    `${operation} ${kib} KiB (${connections})`,
    ratio((list) => 1 / each(({ elapsedMs }) => elapsedMs)(list)),
    ratio(cpu),
    ratio(each(({ nodeSeconds }) => nodeSeconds)),
    ratio(each(({ databaseSeconds }) => databaseSeconds)),
    ...[turns[1]!, turns[0]!].map((list) => (cpu(list) * 1e6).toFixed(0)),
  ]
}

const elsewhere = (await import(pathToFileURL(resolve(other, 'bench/anvil-target.ts')).href)) as {
  startAnvil: typeof startAnvil
}
const settings = { workers: null, gatewayThreads: null, drives: Number(options.drives) }
const targets = await Promise.all([startAnvil(settings), elsewhere.startAnvil(settings)])
const rows = [['load (connections)', 'throughput', 'CPU', 'of the node', 'of Postgres', 'µs there', 'µs here']]
try {
  for (const target of targets) await createBucket(target)
  const filled = new Set<number>()
  for (const [operation = '', kib = '4', connections = '16'] of options.loads
    .split(',')
    .map((text) => text.split(':'))) {
    if (operation !== 'PUT' && !filled.has(Number(kib)))
      for (const target of targets) await fill(target, Number(kib) * KIB, OBJECTS)
    filled.add(Number(kib))
    rows.push(await compare(targets, operation, Number(kib), Number(connections)))
    process.stdout.write(`${rows.at(-1)!.join('  ')}\n`)
  }
} finally {
  await Promise.all(targets.map((target) => target.stop()))
}
process.stdout.write(`\n${aligned(rows)}\n`)
