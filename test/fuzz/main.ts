/**
 * `npm run fuzz -- --minutes 10 --seed 1 --target xml` runs all targets, or the named ones, one after the other. They
 * share the time.
 */
import { randomInt } from 'node:crypto'
import { readdirSync } from 'node:fs'
import path from 'node:path'
import { parseArgs } from 'node:util'
import { run, root } from '../support/runner/process.ts'
import { fuzz } from './fuzz.ts'

/** Targets in Rust, with the unit test that runs each. */
const native: Record<string, string> = {
  'aws-chunked': 'tests::fuzz::aws_chunked',
  'shard-plane-frames': 'wire::tests::fuzz::shard_plane_frames',
  'drive-files': 'fuzz::drive_files',
  'drive-identity': 'fuzz::drive_identity',
  'postgres-messages': 'wal::fuzz::postgres_messages',
  'wal-records': 'wal::fuzz::wal_records',
}

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '10' },
    seed: { type: 'string' },
    target: { type: 'string', multiple: true },
  },
})
const seed = Number(values.seed ?? randomInt(1, 2 ** 31))
const all = [
  ...Object.keys(native),
  ...readdirSync(path.join(import.meta.dirname, 'targets')).map((file) => path.basename(file, '.ts')),
]
const targets = values.target ?? all
const unknown = targets.filter((target) => !all.includes(target))
if (unknown.length > 0 || !(Number(values.minutes) > 0) || !Number.isSafeInteger(seed)) {
  console.error(`usage: npm run fuzz -- [--minutes N] [--seed N] [--target NAME]…\ntargets: ${all.join(' ')}`)
  process.exit(2)
}

/** Always the same crates: with others Cargo would compile the dependencies again. */
const cargoTest = [
  'test',
  '--manifest-path',
  path.join(root, 'native/Cargo.toml'),
  '--lib',
  '-p',
  'anvil-body',
  '-p',
  'anvil-engine',
  '-p',
  'anvil-plane',
  '-p',
  'anvil-store',
]

async function fuzzNative(target: string, seconds: number): Promise<void> {
  const env = { ...process.env, RUSTC_WORKSPACE_WRAPPER: path.join(root, 'native/fuzz/instrumented-rustc') }
  const built = await run('cargo', [...cargoTest, '--no-run'], { env })
  if (built.code !== 0) throw new Error(built.output)
  const { code, output } = await run('cargo', [...cargoTest, '--', '--exact', native[target]!, '--nocapture'], {
    env: { ...env, ANVIL_FUZZ_SECONDS: String(seconds), ANVIL_FUZZ_SEED: String(seed) },
  })
  if (code !== 0) throw new Error(output)
  console.log(output.split('\n').find((line) => line.includes(' inputs, ')) ?? output)
}

console.log(`seed ${seed}`)
let failed = 0
for (const target of targets) {
  const seconds = Math.ceil((Number(values.minutes) * 60) / targets.length)
  try {
    if (target in native) {
      await fuzzNative(target, seconds)
    } else {
      const { runs, kept } = await fuzz({ target, seed, ms: seconds * 1000 })
      console.log(`${target}: ${runs} inputs, ${kept} of them reached something new`)
    }
  } catch (error) {
    failed++
    console.error(`✖ ${(error as Error).message}`)
  }
}
process.exitCode = failed === 0 ? 0 : 1
