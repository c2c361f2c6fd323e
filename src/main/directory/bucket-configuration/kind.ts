import { AnvilError } from '../../../shared/errors.ts'
import type { BucketConfiguration } from './index.ts'

/** One thing that can be set on a bucket. */
export interface ConfigurationKind<Compiled> {
  /**
   * Reads a document, both when it is written and when its bucket is loaded into the cache. So a later version may
   * accept more, never less.
   * @throws AnvilError InvalidConfiguration with S3's code
   */
  parse(document: string, bucket: string): Compiled
  /**
   * What depends on the rest of the deployment, and is checked only when the document is written.
   * @throws AnvilError
   */
  checkWrite?(compiled: Compiled, context: WriteContext): Promise<void>
}

export interface WriteContext {
  /** What is set on the bucket now. */
  present: BucketConfiguration
  /** The first of these accounts, ARNs and canonical ids that no tenant or app has; null: all exist. */
  unknownPrincipal(principals: readonly string[]): Promise<string | null>
}

/** @param code S3's error code */
export const invalidConfiguration = (code: string, message: string, cause?: unknown): AnvilError =>
  new AnvilError('InvalidConfiguration', message, { details: { code }, cause })
