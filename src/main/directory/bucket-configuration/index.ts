/**
 * The kinds of configuration that a bucket can have. Each kind is a file in this folder and a line in `KINDS`, and has
 * the name of its S3 sub-resource. Its document is a row of the table bucket_configurations. The parsed form is cached
 * with the bucket.
 */
import { AnvilError } from '../../../shared/errors.ts'
import { acl } from './acl.ts'
import { cors } from './cors.ts'
import { destinations } from './destinations.ts'
import { encryption } from './encryption.ts'
import { importKind } from './import.ts'
import { inventory } from './inventory.ts'
import type { ConfigurationKind } from './kind.ts'
import { lifecycle } from './lifecycle.ts'
import { logging } from './logging.ts'
import { notification } from './notification.ts'
import { ownershipControls } from './ownership-controls.ts'
import { policy } from './policy.ts'
import { publicAccessBlock } from './public-access-block.ts'
import { quota } from './quota.ts'
import { replication } from './replication.ts'
import { requestPayment } from './request-payment.ts'
import { storageClass } from './storage-class.ts'
import { tagging } from './tagging.ts'
import { versioning } from './versioning.ts'
import { website } from './website.ts'

const KINDS = {
  acl,
  cors,
  destinations,
  encryption,
  import: importKind,
  inventory,
  lifecycle,
  logging,
  notification,
  ownershipControls,
  policy,
  publicAccessBlock,
  quota,
  replication,
  requestPayment,
  storageClass,
  tagging,
  versioning,
  website,
}

export type ConfigurationName = keyof typeof KINDS

/** The parsed configurations of a bucket. A kind that is not set is undefined. */
export type BucketConfiguration = { readonly [Name in ConfigurationName]?: ReturnType<(typeof KINDS)[Name]['parse']> }

export const configurationKind = (name: ConfigurationName): ConfigurationKind<unknown> => KINDS[name]

/**
 * Parses all stored configurations of a bucket.
 * @param documents the documents by the name of their kind, or null if there are none
 * @throws AnvilError Internal if this version cannot read a document. Ignoring it could make the bucket allow too much.
 */
export function compileConfiguration(
  bucket: string,
  documents: Readonly<Record<string, string>> | null,
): BucketConfiguration {
  if (documents === null) return NOTHING_SET
  return Object.fromEntries(
    Object.entries(documents).map(([name, document]) => {
      try {
        return [name, configurationKind(name as ConfigurationName).parse(document, bucket)]
      } catch (cause) {
        throw new AnvilError(
          'Internal',
          `this version of Anvil cannot read the configuration ${name} of bucket ${bucket}`,
          { cause },
        )
      }
    }),
  )
}

const NOTHING_SET: BucketConfiguration = {}
