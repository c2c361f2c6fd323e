/** What each kind of load (loads.ts) needs in the bucket, and how one turn of it runs. */
import { objectsToRead, type Load, type RunLimit } from '../src/main/cli/bench/load.ts'
import type { RequestPattern } from '../src/main/cli/bench/request-heads.ts'
import { prefixOf } from '../src/main/cli/bench/workload.ts'
import { S3Client, type S3Request } from '../src/main/s3/client.ts'
import { canonicalQuery } from '../src/main/s3/presigned-url.ts'
import { MIB } from '../src/shared/limits.ts'
import type { Kind } from './loads.ts'
import { BUCKET, fill, measureRun, send, sumOf, type Measurement } from './measure.ts'
import { evictFromPageCache } from './page-cache.ts'
import { connectionTo, type Target } from './target.ts'

export interface Turn {
  durationMs: number
  /** Whether to count system calls and the rest of counts.ts. That slows the server down. */
  isCounted: boolean
}

/** Objects that a load reads. Loads share those of the same name. */
export interface Fixture {
  name: string
  bytes: number
  write(target: Target): Promise<void>
}

export interface Scenario {
  fixture?: Fixture
  turn(target: Target, turn: Turn): Promise<Measurement>
}

const PARTS = 200
const PART: Load = { operation: 'PUT', sizeBytes: 8 * MIB, connections: 10, signedPayload: false }
const MANY_PARTS = 'many-parts'
const COLD_OBJECTS = 8
const FOLDERS = 500

let lastPrefix = 0
const newPrefix = (): string => `run${++lastPrefix}`

const objectsOf = (sizeBytes: number, count: number): Fixture => ({
  name: `${count} of ${sizeBytes}`,
  bytes: count * sizeBytes,
  write: (target) => fill(target, sizeBytes, count),
})

export function scenarioOf(load: Load & { kind: Kind }): Scenario {
  const { operation, sizeBytes } = load
  const ofPattern =
    (pattern: (target: Target) => RequestPattern | Promise<RequestPattern>): Scenario['turn'] =>
    async (target, { durationMs, isCounted }) => {
      const requests = await pattern(target)
      return measureRun(target, load, () => send(target, load, { durationMs }, { pattern: requests }), isCounted)
    }
  switch (load.kind) {
    case 'fresh':
    case 'plain': {
      if (operation === 'PUT') return { turn: ofPattern(() => ({ key: `${newPrefix()}/{n}` })) }
      const objects = objectsToRead(load)
      return {
        fixture: objectsOf(sizeBytes, objects),
        turn: (target, { durationMs, isCounted }) =>
          measureRun(target, load, () => send(target, load, { durationMs }, { objects }), isCounted),
      }
    }
    case 'parts':
      return { turn: (target, turn) => sendParts(target, load, turn) }
    case 'one key':
      return { turn: ofPattern(() => ({ key: 'one-key' })) }
    case 'copy': {
      const copySource = `/${BUCKET}/${prefixOf(sizeBytes)}/0`
      return { fixture: objectsOf(sizeBytes, 1), turn: ofPattern(() => ({ key: `${newPrefix()}/{n}`, copySource })) }
    }
    case 'ranges': {
      const bytes = PARTS * PART.sizeBytes
      return {
        fixture: { name: MANY_PARTS, bytes, write: writeManyParts },
        turn: ofPattern(() => ({ key: MANY_PARTS, rangesOfBytes: bytes })),
      }
    }
    case 'folders': {
      const query = canonicalQuery({ delimiter: '/', 'list-type': '2', prefix: 'folders/' })
      return {
        fixture: { name: 'folders', bytes: 2 * FOLDERS * sizeBytes, write: (target) => writeFolders(target, load) },
        turn: ofPattern(() => ({ key: '', query })),
      }
    }
    case 'cold':
      return { fixture: objectsOf(sizeBytes, COLD_OBJECTS), turn: (target, turn) => readCold(target, load, turn) }
    case 'delete':
      return { turn: (target, turn) => deleteNew(target, load, turn) }
  }
}

/** Measures passes until they have taken the turn's time together. What a pass prepares is not measured. */
async function inPasses(durationMs: number, pass: (leftMs: number) => Promise<Measurement>): Promise<Measurement> {
  let all = await pass(durationMs)
  while (all.elapsedMs < durationMs) all = sumOf(all, await pass(durationMs - all.elapsedMs))
  return all
}

/** Reads each object once after the page cache was emptied. */
const readCold = (target: Target, load: Load, { durationMs, isCounted }: Turn): Promise<Measurement> =>
  inPasses(durationMs, (leftMs) => {
    evictFromPageCache(target.drives ?? target.folders ?? [])
    const limit = { durationMs: leftMs, requests: COLD_OBJECTS }
    return measureRun(target, load, () => send(target, load, limit, { objects: COLD_OBJECTS }), isCounted)
  })

/** Deletes objects that were written for it just before. */
const deleteNew = (target: Target, load: Load, { durationMs, isCounted }: Turn): Promise<Measurement> =>
  inPasses(durationMs, async (leftMs) => {
    const pattern = { key: `${newPrefix()}/{n}` }
    const writes: Load = { ...load, operation: 'PUT', connections: 64 }
    const { requests } = await send(target, writes, { durationMs: Math.max(2 * leftMs, 500) }, { pattern })
    return measureRun(target, load, () => send(target, load, { durationMs: leftMs, requests }, { pattern }), isCounted)
  })

async function writeFolders(target: Target, load: Load): Promise<void> {
  for (const key of ['folders/{n}/a', 'folders/{n}/b']) {
    const { requests } = await send(target, { ...load, operation: 'PUT' }, { requests: FOLDERS }, { pattern: { key } })
    if (requests < FOLDERS) throw new Error(`${target.name} stored only ${requests} of ${FOLDERS} objects`)
  }
}

const MAX_PARTS = 10_000

const sendParts = (target: Target, load: Load, { durationMs, isCounted }: Turn): Promise<Measurement> =>
  inPasses(durationMs, async (leftMs) => {
    const { pattern } = await createUpload(target, newPrefix())
    const limit: RunLimit = { durationMs: leftMs, requests: MAX_PARTS }
    return measureRun(target, load, () => send(target, load, limit, { pattern }), isCounted)
  })

async function createUpload(target: Target, key: string): Promise<{ uploadId: string; pattern: RequestPattern }> {
  const answer = await ask(target, { method: 'POST', key, query: { uploads: '' } })
  const uploadId = /<UploadId>(.*?)</.exec(answer)![1]!
  return { uploadId, pattern: { key, query: `partNumber={n}&${canonicalQuery({ uploadId })}` } }
}

async function writeManyParts(target: Target): Promise<void> {
  const { uploadId, pattern } = await createUpload(target, MANY_PARTS)
  await send(target, PART, { requests: PARTS }, { pattern })
  const upload = { key: MANY_PARTS, query: { uploadId } }
  // All parts have the same bytes.
  const [etag] = /<ETag>.*?<\/ETag>/.exec(await ask(target, { method: 'GET', ...upload }))!
  const parts = Array.from({ length: PARTS }, (_, i) => `<Part><PartNumber>${i + 1}</PartNumber>${etag}</Part>`)
  const body = `<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`
  await ask(target, { method: 'POST', ...upload, body })
  // Read it once, so that it is in the page cache.
  const reads = { pattern: { key: MANY_PARTS, rangesOfBytes: PARTS * PART.sizeBytes } }
  await send(target, { ...PART, operation: 'GET' }, { requests: PARTS }, reads)
}

async function ask(target: Target, request: S3Request): Promise<string> {
  const client = new S3Client(connectionTo(target))
  return (await client.text({ bucket: BUCKET, ...request }).finally(() => client.close())).text
}
