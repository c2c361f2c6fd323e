/**
 * Fuzzes one target in a thread of its own, so that the main thread can report an input that hangs or takes all memory.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { inspect } from 'node:util'
import { parentPort, workerData } from 'node:worker_threads'
import { mulberry32 } from '../support/random.ts'
import { Coverage } from './coverage.ts'
import { mutated } from './mutate.ts'
import { type FuzzResult, type FuzzTarget, MAX_INPUT_BYTES, RUNNING_HEAD_BYTES, type WorkerInput } from './target.ts'

/**
 * An input that takes longer than this fails; most take microseconds. It is measured as CPU time of a second try, since
 * the first one may include compilation or garbage collection.
 */
const SLOW_MS = 200
const MIN_BATCH = 64
const MAX_BATCH = 1024

const {
  target: name,
  seed,
  runs: maxRuns = Number.POSITIVE_INFINITY,
  ms = Number.POSITIVE_INFINITY,
  savedDir,
  running,
} = workerData as WorkerInput
const target = ((await import(`./targets/${name}.ts`)) as { default: FuzzTarget }).default
const random = mulberry32(seed)
const below = (end: number): number => Math.floor(random() * end)
const shown = Buffer.from(running)
let runs = 0

/** The error with which an input fails, or null. */
async function failureOf(input: Buffer): Promise<unknown> {
  runs++
  shown.writeUInt32LE(input.length, 8)
  input.copy(shown, RUNNING_HEAD_BYTES)
  shown.writeDoubleLE(runs, 0)
  for (const isSecond of [false, true]) {
    const startedMs = performance.now()
    const before = isSecond ? process.threadCpuUsage() : undefined
    try {
      const checked = target.check(input)
      if (checked !== undefined) await checked
    } catch (error) {
      return error
    }
    if (performance.now() - startedMs < SLOW_MS) return null
    if (before === undefined) continue
    const { user, system } = process.threadCpuUsage(before)
    if (user + system > SLOW_MS * 1000)
      return new Error(`${Math.round((user + system) / 1000)} ms for ${input.length} bytes of input`)
  }
  return null
}

/** Removes everything from the input that the failure does not need. */
async function smallest(input: Buffer): Promise<Buffer> {
  let small = input
  for (let piece = small.length >> 1; piece > 0; piece >>= 1) {
    for (let at = 0; at < small.length;) {
      const shorter = Buffer.concat([small.subarray(0, at), small.subarray(at + piece)])
      if ((await failureOf(shorter)) === null) at += piece
      else small = shorter
    }
  }
  return small
}

async function fuzz(): Promise<FuzzResult> {
  const coverage = new Coverage()
  const folder = path.join(savedDir, name)
  const saved = existsSync(folder) ? readdirSync(folder).map((file) => readFileSync(path.join(folder, file))) : []
  const corpus: Buffer[] = []

  /**
   * Runs all inputs and keeps those that reach new code. Asking V8 for the coverage costs as much as many inputs, so a
   * batch that has reached something is halved until the inputs are found.
   */
  async function run(batch: readonly Buffer[]): Promise<FuzzResult['failure']> {
    for (const input of batch) {
      const failure = await failureOf(input)
      if (failure === null) continue
      const small = await smallest(input)
      return { input: small, text: inspect((await failureOf(small)) ?? failure) }
    }
    if (!coverage.isNew(batch.length === 1)) return undefined
    if (batch.length === 1) {
      corpus.push(batch[0]!)
      return undefined
    }
    const half = batch.length >> 1
    return (await run(batch.slice(0, half))) ?? run(batch.slice(half))
  }

  const endMs = performance.now() + ms
  let batch: Buffer[] = [...target.seeds.map((one) => Buffer.from(one as string)), ...saved]
  for (;;) {
    const kept = corpus.length
    const failure = await run(batch)
    if (failure !== undefined || runs >= maxRuns || performance.now() > endMs)
      return { runs, kept: corpus.length, ...(failure === undefined ? {} : { failure }) }
    const size = corpus.length > kept ? MIN_BATCH : Math.min(2 * batch.length, MAX_BATCH)
    batch = Array.from({ length: size }, () => mutated(corpus, target.tokens ?? [], below).subarray(0, MAX_INPUT_BYTES))
  }
}

parentPort!.postMessage(await fuzz())
