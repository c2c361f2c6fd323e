/** A bucket that exists only for one run of `anvil bench`. */
import { randomBytes } from 'node:crypto'
import { formatCount } from '../../../shared/amounts.ts'
import { commandLine } from '../../../shared/text/command.ts'
import { S3Client, S3Failure, type Connection } from '../../s3/client.ts'
import { objectPages } from '../files/listing.ts'
import { deleteObjects } from '../files/objects.ts'
import { EXIT_FAILED, explained } from '../files/outcome.ts'
import { withProgress } from '../progress.ts'

/**
 * The maximum number of attempts to empty and delete the bucket. One attempt may not be enough: after Ctrl-C, PUTs that
 * were in flight can still add objects.
 */
const MOST_PASSES = 10

/** Makes a bucket with a random name, and removes it after `work`, also if `work` throws. */
export async function withScratchBucket<T>(connection: Connection, work: (bucket: string) => Promise<T>): Promise<T> {
  const bucket = `anvil-bench-${randomBytes(6).toString('hex')}`
  // This client has no abort signal, because it must still work after Ctrl-C.
  const client = new S3Client(connection)
  try {
    await client.text({ method: 'PUT', bucket })
    try {
      return await work(bucket)
    } finally {
      await removeBucket(client, bucket).catch((error: unknown) => reportLeftBucket(connection, bucket, error))
    }
  } finally {
    client.close()
  }
}

function removeBucket(client: S3Client, bucket: string): Promise<void> {
  let deleted = 0
  return withProgress(
    () => `removing anvil://${bucket}: ${formatCount(deleted, 'object')}`,
    async () => {
      for (let pass = 1; ; pass++) {
        for await (const { objects } of objectPages(client, bucket, '')) {
          const keys = objects.map(({ key }) => key)
          await deleteObjects(client, bucket, keys)
          deleted += keys.length
        }
        try {
          return void (await client.text({ method: 'DELETE', bucket }))
        } catch (error) {
          if (!(error instanceof S3Failure && error.code === 'BucketNotEmpty') || pass === MOST_PASSES) throw error
        }
      }
    },
  )
}

/**
 * Tells the user that the bucket could not be removed. It prints instead of throwing, because a new error would hide an
 * earlier error of the benchmark.
 */
function reportLeftBucket({ endpoint }: Connection, bucket: string, error: unknown): void {
  const why = explained(error, endpoint)
  if (why === null) throw error
  process.stderr.write(
    `anvil: the bucket is left (${why.text}). Remove it: ${commandLine`anvil rb --force anvil://${bucket}`}\n`,
  )
  process.exitCode = EXIT_FAILED
}
