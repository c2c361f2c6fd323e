/**
 * One object of 1 GiB over gRPC and over S3, on the same node, in turns. Both clients run in this process: grpc-js, and
 * Node's own HTTP client with presigned URLs. The process collects garbage as a node does. Otherwise the clients would
 * be slower than the node. Prints medians.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { Readable, type Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { parseArgs } from 'node:util'
import { credentials, Metadata } from '@grpc/grpc-js'
import { countGarbage } from '../src/main/grpc/s3/garbage.ts'
import { ObjectService } from '../src/main/grpc/services.ts'
import { fixHeapGrowth } from '../src/main/node/heap-growth.ts'
import { makeBearerToken } from '../src/main/s3/bearer-token.ts'
import { presignedUrl } from '../src/main/s3/presigned-url.ts'
import { bytes } from '../test/support/bytes.ts'
import { startAnvil } from './anvil-target.ts'
import { threadsOf } from './processes.ts'
import { median } from './report.ts'
import { connectionTo } from './target.ts'

const MIB = 1024 * 1024
const SIZE = 1024 * MIB
const PIECE = bytes(256 * 1024)
const NAME = { bucket: 'bench', key: 'large' }

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '5' }, drives: { type: 'string', default: '1' } },
})
const target = await startAnvil(
  { workers: null, gatewayThreads: null, drives: Number(values.drives) },
  { ANVIL_BOOTSTRAP_BUCKETS: NAME.bucket, ANVIL_UNDELETE_SECS: '0' },
)
fixHeapGrowth()
const keys = connectionTo(target)
const metadata = new Metadata()
metadata.set('authorization', `Bearer ${await makeBearerToken(keys, { seconds: 3600 })}`)
const objects = new ObjectService(target.node.env['GRPC_BIND_ADDR']!, credentials.createInsecure(), {
  'grpc-node.flow_control_window': 4 * MIB,
})

const pieces = (): Buffer[] => Array.from({ length: SIZE / PIECE.length }, () => PIECE)

async function s3(method: 'PUT' | 'GET'): Promise<void> {
  const isPut = method === 'PUT'
  const url = presignedUrl(keys, { ...NAME, method, seconds: 3600 })
  const sent = request(url, { method, agent: false, headers: isPut ? { 'content-length': SIZE } : {} })
  const [[answer]] = (await Promise.all([once(sent, 'response'), pipeline(isPut ? pieces() : [], sent)])) as [
    [IncomingMessage],
    void,
  ]
  assert.equal(answer.statusCode, 200)
  assert.equal(await count(answer, (chunk: Buffer) => chunk.length), isPut ? 0 : SIZE)
}

async function grpc(method: 'PUT' | 'GET'): Promise<void> {
  if (method === 'GET')
    return assert.equal(
      await count(objects.getObject(NAME, metadata), ({ data }: { data: Buffer }) => data.length),
      SIZE,
    )
  await new Promise((resolve, reject) => {
    const call: Writable = objects.putObject(metadata, (error, answer) =>
      error === null ? resolve(answer) : reject(error),
    )
    Readable.from([{ start: { ...NAME, size: SIZE } }, ...pieces().map((data) => ({ data }))])
      .on('data', () => countGarbage(PIECE.length))
      .pipe(call)
  })
}

async function count<Chunk>(stream: Readable, lengthOf: (chunk: Chunk) => number): Promise<number> {
  let total = 0
  stream.on('data', (chunk: Chunk) => {
    total += lengthOf(chunk)
    countGarbage(lengthOf(chunk))
  })
  await once(stream, 'end')
  return total
}

const mainThreadCpu = (): number => threadsOf(target.pid()).find(({ id }) => id === target.pid())!.cpuSeconds

async function measure(transfer: () => Promise<void>) {
  const [began, node, main, client] = [performance.now(), target.cpu().server, mainThreadCpu(), process.cpuUsage()]
  await transfer()
  const { user, system } = process.cpuUsage(client)
  return {
    speed: SIZE / 1000 / (performance.now() - began),
    node: target.cpu().server - node,
    main: mainThreadCpu() - main,
    client: (user + system) / 1e6,
  }
}

type Figures = Awaited<ReturnType<typeof measure>>

try {
  await grpc('PUT')
  console.log('| 1 GiB | gRPC / S3 | range | MB/s | CPU of the node, s | of its main thread | of the client |')
  console.log('|---|---|---|---|---|---|---|')
  for (const method of ['PUT', 'GET'] as const) {
    const rounds: [Figures, Figures][] = []
    for (let round = 0; round < Number(values.rounds); round++) {
      // Each of them goes first as often as the other.
      const first = round % 2 === 0 ? await measure(() => s3(method)) : null
      rounds.push([await measure(() => grpc(method)), first ?? (await measure(() => s3(method)))])
    }
    const ratios = rounds.map(([ours, other]) => ours.speed / other.speed)
    const both = (name: keyof Figures, digits: number): string =>
      [0, 1].map((side) => median(rounds.map((round) => round[side]![name])).toFixed(digits)).join(' / ')
    const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`
    const cells = [
      median(ratios).toFixed(2),
      range,
      both('speed', 0),
      both('node', 2),
      both('main', 2),
      both('client', 2),
    ]
    console.log(`| ${method} | ${cells.join(' | ')} |`)
  }
} finally {
  objects.close()
  await target.stop()
}
