/**
 * Measures Anvil's kernels beside OpenSSL's, on one core, for each class of processor that this machine can stand in
 * for. Needs the command `openssl`. Writes the table "kernels" of performance.md.
 *
 *   node scripts/node24.mjs bench/kernels.ts
 */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { maskEnvironment } from './cpu-masks.ts'
import { aligned, machine, writeTable } from './report.ts'

const ROUNDS = 3
const CLASSES = [
  { name: 'this processor', needs: '', mask: '' },
  { name: 'AVX-512 without SHA and GFNI', needs: 'avx512f', mask: 'sha,gfni' },
  { name: 'AVX2 only', needs: 'avx2', mask: 'sha,gfni,avx512' },
]
/** `row` is the start of a line of native/codec/examples/throughput.rs. */
const KERNELS: { name: string; row: string; openssl?: string }[] = [
  { name: 'SHA-256', row: 'Sha256 one stream', openssl: 'sha256' },
  { name: 'SHA-256, 16 streams', row: 'Sha256 16 streams' },
  { name: 'SHA-1', row: 'Sha1 one stream', openssl: 'sha1' },
  { name: 'MD5', row: 'Md5 one stream', openssl: 'md5' },
  { name: 'MD5, 16 streams', row: 'Md5 16 streams' },
  { name: 'MD5 and SHA-256', row: 'Md5 and Sha256 of 1 streams' },
  { name: 'MD5 and SHA-256, 16 streams', row: 'Md5 and Sha256 of 16 streams' },
  { name: 'AES-256-GCM', row: 'AES-256-GCM seal, key derived before', openssl: 'aes-256-gcm' },
  { name: 'Reed-Solomon 4 + 2', row: 'reed-solomon 4+2 encode' },
  { name: 'CRC-32C (ignores the mask)', row: 'Crc32c' },
  { name: 'CRC-64/NVME (ignores the mask)', row: 'Crc64Nvme' },
]

/** Returns the path of the built example. */
function buildExample(): string {
  const messages = execFileSync(
    'cargo',
    ['build', '--release', '--package=anvil-codec', '--example=throughput', '--message-format=json-render-diagnostics'],
    {
      cwd: fileURLToPath(new URL('../native', import.meta.url)),
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'inherit'],
    },
  )
  return JSON.parse(/"executable":(".*?")/.exec(messages)![1]!) as string
}

const output = (mask: string, program: string, args: string[]): string =>
  execFileSync(program, args, { env: { ...process.env, ...maskEnvironment(mask) }, encoding: 'utf8', stdio: 'pipe' })

/** In GB/s. The last row for Reed-Solomon is that of the kernel in use. */
function anvilSpeed(mask: string, row: string): number {
  const lines = output(mask, example, [row]).split('\n')
  const line = lines.findLast((one) => one.startsWith(row) && !one.includes('forced'))!
  return Number(/([\d.]+) GB\/s/.exec(line)![1])
}

function opensslSpeed(mask: string, algorithm: string): number {
  const printed = output(mask, 'openssl', ['speed', '-mr', '-seconds', '1', '-bytes', '65536', '-evp', algorithm])
  return Number(/^\+F:.*:([\d.]+)$/m.exec(printed)![1]) / 1e9
}

function cellsOf(mask: string, { row, openssl }: (typeof KERNELS)[number]): string[] {
  const rounds = Array.from({ length: ROUNDS }, () => [
    anvilSpeed(mask, row),
    openssl === undefined ? 0 : opensslSpeed(mask, openssl),
  ])
  const best = [0, 1].map((column) => Math.max(...rounds.map((round) => round[column]!)))
  return best.map((speed) => (speed === 0 ? '' : speed.toFixed(2)))
}

const example = buildExample()
const host = machine()
const classes = CLASSES.filter(({ needs }) => readFileSync('/proc/cpuinfo', 'utf8').includes(needs))
for (const { name, mask } of classes) process.stdout.write(`${name}, ${output(mask, example, ['no row'])}`)
const rows = [
  ['GB/s', ...classes.flatMap(({ name }) => [name, 'OpenSSL'])],
  ...KERNELS.map((kernel) => [kernel.name, ...classes.flatMap(({ mask }) => cellsOf(mask, kernel))]),
]
process.stdout.write(`${aligned(rows)}\n`)
const version = output('', 'openssl', ['version']).split(' ', 2).join(' ')
writeTable('kernels', `${version}. Buffers of 64 KiB; the best of ${ROUNDS} rounds.`, host, rows)
