/**
 * Keeps a request body on the drives while its request runs, so that the body is verified before anybody uses it. The
 * blob never gets a row. If the node dies, its shards are orphans (rule `orphans`). The blob is encrypted with a key
 * that exists only in memory, because its contents may be meant for encrypted objects.
 */
import { randomBytes } from 'node:crypto'
import type { BucketId } from '../../shared/ids.ts'
import { BlobRangeSource, type BlobReading, BufferSource, openInline } from './body-source.ts'
import { type BodyWriterOptions, openBody, type WrittenBody } from './body-writer.ts'
import type { BodySink, BodySource, BodySpec } from './contract.ts'

export interface StagedBody {
  size: number
  etag: string
  /** Reads the body from its start. The caller must close the source. */
  open(): BodySource
}

type Options = BodyWriterOptions & BlobReading

export async function stageBody<Result>(
  options: Options,
  bucketId: BucketId,
  spec: BodySpec,
  use: (body: StagedBody) => Promise<Result>,
): Promise<BodySink<Result>> {
  const dataKey = randomBytes(32)
  const writer = await openBody(options, { bucketId, dataKey, encryption: 's3', storageClass: 'STANDARD' }, spec)
  const useAndRemove = async (written: WrittenBody): Promise<PromiseSettledResult<Result>> => {
    const { body, size, etag } = written
    const { native, metadata, groups } = options
    const open = (): BodySource =>
      body.kind === 'inline'
        ? new BufferSource(openInline(native, dataKey, body.blobId, body.data))
        : new BlobRangeSource({ native, metadata, groups, admitted: true }, bucketId, body.blob, dataKey, 0, size)
    // Do not throw the error of `use` here. `commit` might take it for a refusal of this blob, and call `use` again.
    const [outcome] = await Promise.allSettled([use({ size, etag, open })])
    await remove(options, bucketId, written)
    return outcome
  }
  return {
    write: (chunk) => writer.write(chunk),
    drained: () => writer.drained(),
    abort: () => writer.abort(),
    async finish() {
      const outcome = await writer.commit(useAndRemove)
      if (outcome.status === 'rejected') throw outcome.reason
      return outcome.value
    },
  }
}

/** Removes the shards. A drive that fails here keeps an orphan, which garbage collection removes later. */
async function remove({ native, groups }: Options, bucketId: BucketId, { body, missing }: WrittenBody): Promise<void> {
  if (body.kind === 'inline') return
  const { blobId, pgId } = body.blob
  const { members, generation } = await groups.ensure(pgId)
  const holders = [...members.entries()].filter(([index]) => !missing.some((shard) => shard.index === index))
  await Promise.allSettled(
    holders.map(async ([index, driveId]) =>
      native.deleteShards(driveId, [{ bucketId, blobId, pgId, index }], [generation]),
    ),
  )
}
