/**
 * The old store whose objects the bucket takes over, as a JSON object. Operators set it (`anvil admin bucket import`).
 */
import type { ConfigurationKind } from './kind.ts'
import type { RemoteBucket } from './remote-bucket.ts'

/** The secret key is wrapped for `importPurpose`. */
export interface ImportConfiguration extends RemoteBucket {
  /** Each import has its own id, even for the same bucket. */
  id: string
  /** Whether older versions and delete markers are copied, too. */
  versions: boolean
  /** The operator has given up the tags of the objects. */
  withoutTags?: boolean
  /** Bytes a second that each node copies in the background. null: no limit. */
  rate: number | null
}

/** Binds the secret key to its import. */
export const importPurpose = (id: string): string => `bucket-import/${id}`

export const importKind: ConfigurationKind<ImportConfiguration> = {
  parse: (document) => JSON.parse(document) as ImportConfiguration,
}
