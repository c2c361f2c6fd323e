/** Forms of the names that clients send. A name of another form cannot exist, so it is not looked up. */

/** The header of requests that an import sends to the old store. Its value is the id of the import. */
export const IMPORT_HEADER = 'x-anvil-import'

/**
 * The header of requests that replicate a change. Its value has the version id, the time and the ETag from the first
 * bucket.
 */
export const REPLICA_HEADER = 'x-anvil-replica'

/** S3 access key ids, made by Anvil or chosen by an operator. */
export const isAccessKeyId = (text: string): boolean => /^[A-Za-z0-9_.-]{3,128}$/.test(text)

/** The form of every bucket's name. New buckets must follow more rules (bucket-name.ts). */
export const hasBucketNameForm = (text: string): boolean => /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/.test(text)
