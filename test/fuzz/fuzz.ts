/**
 * Runs one target until its time is over or an input fails. That input is saved, and every later run tries it again.
 */
import { createHash } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { Worker } from 'node:worker_threads'
import { type FuzzOptions, type FuzzResult, MAX_INPUT_BYTES, RUNNING_HEAD_BYTES, type WorkerInput } from './target.ts'

const savedDir = path.join(import.meta.dirname, 'saved')
const HANG_MS = 20_000
const MEMORY_MIB = 512

/** @throws Error when an input fails */
export async function fuzz(options: FuzzOptions): Promise<FuzzResult> {
  const running = new SharedArrayBuffer(RUNNING_HEAD_BYTES + MAX_INPUT_BYTES)
  const worker = new Worker(new URL('worker.ts', import.meta.url), {
    workerData: { ...options, savedDir, running } satisfies WorkerInput,
    resourceLimits: { maxOldGenerationSizeMb: MEMORY_MIB },
  })
  const { promise, resolve, reject } = Promise.withResolvers<FuzzResult>()
  worker.once('message', resolve)
  worker.once('error', reject)
  const shown = Buffer.from(running)
  let last = -1
  const watch = setInterval(() => {
    const now = shown.readDoubleLE()
    if (now === last) reject(new Error(`an input took longer than ${HANG_MS} ms`))
    last = now
  }, HANG_MS)
  const result = await promise.catch((error: Error): FuzzResult => {
    const input = shown.subarray(RUNNING_HEAD_BYTES, RUNNING_HEAD_BYTES + shown.readUInt32LE(8))
    return {
      runs: shown.readDoubleLE(),
      kept: 0,
      failure: { input: Uint8Array.from(input), text: error.stack ?? error.message },
    }
  })
  clearInterval(watch)
  await worker.terminate()
  if (result.failure !== undefined) {
    const { input, text } = result.failure
    const file = path.join(savedDir, options.target, createHash('sha256').update(input).digest('hex').slice(0, 16))
    mkdirSync(path.dirname(file), { recursive: true })
    writeFileSync(file, input)
    throw new Error(`${options.target}, seed ${options.seed}: ${text}\ninput: ${path.relative(process.cwd(), file)}`)
  }
  return result
}
