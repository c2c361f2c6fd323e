/** Puts the failure of a request to another store into words, for messages to operators. */
import { S3Failure } from '../../s3/client.ts'

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error))

/** The message, after S3's error code if the store has answered with one. */
export const failureText = (error: unknown): string =>
  error instanceof S3Failure ? `${error.code}: ${error.message}` : messageOf(error)
