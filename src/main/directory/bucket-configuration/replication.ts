/**
 * Which objects are copied to which destinations, as a JSON object. The S3 operation has checked it.
 */
import type { ReplicationRule } from '../../../shared/s3/replication.ts'
import type { ConfigurationKind } from './kind.ts'

export interface Replication {
  /** The role that the client has sent. Anvil returns it, but does not use it. */
  role?: string
  rules: readonly ReplicationRule[]
}

export const replication: ConfigurationKind<Replication> = {
  parse: (document) => JSON.parse(document) as Replication,
}
