/**
 * Where the access log of a bucket goes, as a JSON object. The S3 operation has checked it.
 */
import type { ConfigurationKind } from './kind.ts'

export interface Logging {
  /** A bucket of the same tenant and region. */
  target: string
  prefix: string
  /**
   * How keys go on behind the prefix: with the time alone, or with folders for account, region, bucket and day. The day
   * is that of the requests or that of the delivery. @default SimplePrefix
   */
  keyFormat?: 'SimplePrefix' | 'EventTime' | 'DeliveryTime'
  /** Whoever has set it could not write to the target, so only the target's policy allows the log. */
  byPolicy?: true
}

export const logging: ConfigurationKind<Logging> = {
  parse: (document) => JSON.parse(document) as Logging,
}
