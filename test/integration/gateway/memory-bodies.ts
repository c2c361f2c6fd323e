/** The sinks and sources of MemoryStore. It counts them, so that a test can tell that each was ended. */
import { createHash } from 'node:crypto'
import { digestBase64 } from '../../../src/main/gateway/request/checksum.ts'
import type { Checksum } from '../../../src/main/metadata/contract.ts'
import type { BodySink, BodySource, BodySpec } from '../../../src/main/objects/contract.ts'
import { AnvilError } from '../../../src/shared/errors.ts'
import { decodeAwsChunked } from './aws-chunked.ts'

export const md5 = (data: Uint8Array): string => createHash('md5').update(data).digest('hex')

export class MemoryBodies {
  /** Opened and not yet finished or aborted; not yet closed. */
  openSinks = 0
  openSources = 0
  /** How often `release` was called, because a reader had stopped. */
  releases = 0
  aborted = 0
  /** How a test makes the store slow or broken. */
  openDelayMs = 1
  writeDelayMs = 0
  readDelayMs = 0
  failReadAfter = Number.POSITIVE_INFINITY
  openError: Error | null = null
  /** Bytes that a sink holds before it asks for a pause. */
  highWater = 256 * 1024
  peakBuffered = 0

  protected source(data: Buffer): BodySource {
    this.openSources++
    let at = 0
    let waiting = 0
    let open = true
    return {
      ready: async () => {
        if (this.readDelayMs > 0) await new Promise((done) => setTimeout(done, this.readDelayMs))
        if (at >= this.failReadAfter) throw new AnvilError('ShardsUnavailable', 'a shard went away')
        return (waiting = Math.min(data.length - at, 100_000))
      },
      copy: (target) => data.copy(target, 0, at, at + waiting),
      consume: (bytes) => {
        at += bytes
        waiting = Math.max(0, waiting - bytes)
      },
      release: () => {
        this.releases++
        waiting = 0
      },
      close: () => {
        if (open) this.openSources--
        open = false
      },
    }
  }

  protected async sink<Result>(
    body: BodySpec,
    commit: (data: Buffer, checksum: Checksum | null) => Result,
  ): Promise<BodySink<Result>> {
    // As the real one, which asks the database and the drives before it takes a byte.
    await new Promise((done) => setTimeout(done, this.openDelayMs))
    if (this.openError !== null) throw this.openError
    this.openSinks++
    let open = true
    let buffered = 0
    const chunks: Buffer[] = []
    const end = (): void => {
      if (open) this.openSinks--
      open = false
    }
    return {
      write: (chunk) => {
        chunks.push(Buffer.from(chunk))
        buffered += chunk.length
        this.peakBuffered = Math.max(this.peakBuffered, buffered)
        return buffered < this.highWater
      },
      drained: async () => {
        await new Promise((done) => setTimeout(done, this.writeDelayMs))
        buffered = 0
      },
      finish: async () => {
        try {
          return await Promise.resolve(finishBody(Buffer.concat(chunks), body)).then(({ data, checksum }) =>
            commit(data, checksum),
          )
        } finally {
          end()
        }
      },
      abort: () => {
        if (open) this.aborted++
        end()
      },
    }
  }
}

function finishBody(raw: Buffer, body: BodySpec): { data: Buffer; checksum: Checksum | null } {
  const decoded =
    body.awsChunked === null
      ? { body: raw, trailers: new Map<string, string>() }
      : decodeAwsChunked(raw, body.awsChunked)
  const data = decoded.body
  if (body.contentLength !== -1 && data.length !== body.contentLength) throw new AnvilError('IncompleteBody', 'length')
  if (body.expectSha256 !== '' && createHash('sha256').update(data).digest('hex') !== body.expectSha256)
    throw new AnvilError('ContentSha256Mismatch', 'sha256')
  if (body.expectMd5 !== '' && md5(data) !== body.expectMd5)
    throw new AnvilError('BadDigest', 'The Content-MD5 you specified did not match what we received.')
  if (body.checksum === null) return { data, checksum: null }
  const { algorithm, trailer } = body.checksum
  const value = digestBase64(algorithm, data)
  const expected = trailer ? (decoded.trailers.get(`x-amz-checksum-${algorithm}`) ?? 'none') : body.checksum.expected
  if (expected !== '' && expected !== value)
    throw new AnvilError(
      'BadDigest',
      `The ${algorithm.toUpperCase()} you specified did not match the calculated checksum.`,
    )
  return { data, checksum: { algorithm, type: 'FULL_OBJECT', value } }
}
