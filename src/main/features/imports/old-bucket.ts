/** The bucket that an import reads, and how failures of its store are reported. */
import { AnvilError } from '../../../shared/errors.ts'
import type { S3Client } from '../../s3/client.ts'
import { failureText } from '../other-stores/failure-text.ts'

export interface OldBucket {
  client: S3Client
  bucket: string
}

/** The error for an answer that is wrong. `why` continues a sentence that begins with the store's address. */
export const unusable = ({ client }: OldBucket, why: string): AnvilError =>
  new AnvilError('SourceUnavailable', `${client.connection.endpoint} ${why}`)

/** Runs `work`, and turns every failure into SourceUnavailable. */
export const asking = <T>({ client }: OldBucket, work: () => Promise<T>): Promise<T> =>
  work().catch((error: unknown) => {
    throw new AnvilError('SourceUnavailable', `${client.connection.endpoint} answers ${failureText(error)}`, {
      cause: error,
    })
  })
