/**
 * `anvil cp` beside `s5cmd cp` and `aws s3 cp`: the same files, the same node, in turns. Prints medians.
 *   node scripts/node24.mjs bench/file-commands.ts [ROUNDS] [CLIENTS, such as anvil,s5cmd]
 */
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { installTools } from '../test/clients/tools.ts'
import { NodeProcess } from '../test/support/node-process.ts'
import { type CommandTime, timeCommand } from './command-time.ts'
import { median } from './report.ts'

const ROOT = resolve(import.meta.dirname, '..')
const LOADS = {
  '3000 files of 4 KiB': { files: 3000, bytes: 4096 },
  'one file of 512 MiB': { files: 1, bytes: 2 ** 29 },
}

const rounds = Number(process.argv[2] ?? 5)
const chosen = (process.argv[3] ?? 'anvil,s5cmd,aws').split(',')
const { program } = await installTools(join(ROOT, '.cache', 'clients'), ['aws CLI', 's5cmd'])
const anvil = join(ROOT, 'bin', 'anvil')
const clients: Record<string, (from: string, to: string) => [string, string[]]> = {
  anvil: (from, to) => [anvil, ['cp', '-r', from, to]],
  s5cmd: (from, to) => [program('s5cmd'), ['cp', `${from}/*`, `${to}/`]],
  aws: (from, to) => [program('aws'), ['s3', 'cp', '--recursive', from, to]],
}

const node = await NodeProcess.started()
const env = {
  ...process.env,
  AWS_ACCESS_KEY_ID: node.credentials.accessKeyId,
  AWS_SECRET_ACCESS_KEY: node.credentials.secretAccessKey,
  AWS_REGION: 'us-east-1',
  AWS_DEFAULT_REGION: 'us-east-1',
  AWS_ENDPOINT_URL: node.endpoint,
  S3_ENDPOINT_URL: node.endpoint,
  HOME: node.dir,
}
const run = promisify(execFile)

try {
  await run(anvil, ['mb', 'anvil://bench'], { env })
  console.log('| load | client | up: s | CPU s | down: s | CPU s |\n|---|---|---:|---:|---:|---:|')
  for (const [load, { files, bytes }] of Object.entries(LOADS)) {
    const source = join(node.dir, 'source')
    mkdirSync(source)
    for (let i = 0; i < files; i++) writeFileSync(join(source, `f${i}`), randomBytes(bytes))
    const results = chosen.map((client) => ({ client, up: [] as CommandTime[], down: [] as CommandTime[] }))
    for (let round = 0; round < rounds; round++) {
      // Each client goes first equally often. The later ones have an advantage: memory that was freed a moment ago is
      // cheaper to use again.
      for (const { client, up, down } of [
        ...results.slice(round % results.length),
        ...results.slice(0, round % results.length),
      ]) {
        const target = join(node.dir, 'target')
        up.push(await timeCommand(clients[client]!(source, 's3://bench/files'), env))
        down.push(await timeCommand(clients[client]!('s3://bench/files', target), env))
        await run('diff', ['-rq', source, target])
        rmSync(target, { recursive: true })
        await run(anvil, ['rm', '-rq', 'anvil://bench/files'], { env })
      }
    }
    for (const { client, up, down } of results) {
      const cells = [up, down]
        .flatMap((one) => [one.map(({ wall }) => wall), one.map(({ cpu }) => cpu)])
        .map((times) => median(times).toFixed(2))
      console.log(`| ${load} | ${client} | ${cells.join(' | ')} |`)
    }
    rmSync(source, { recursive: true })
  }
} finally {
  await node.dispose()
}
