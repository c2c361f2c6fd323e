/**
 * The directory: which tenants, apps and buckets the deployment has. It owns the global database, which all regions
 * share.
 *
 * Data model (migrations/global):
 * - `deployment`, `encryption_keys`, `regions`: one deployment, proofs of the keys that its secrets are wrapped with,
 *   and its regions.
 * - `regional_databases`: the databases of regions that have more than one (regional-databases.ts).
 * - `tenants` own `identities` (users, groups and roles of IAM) and `buckets`. An app is an access key of a user, with
 *   a wrapped secret (two while it rotates). `grants` and policies belong to the user. iam/ has the operations.
 * - `bucket_configurations`: what is set on a bucket, one row for each kind (bucket-configuration/).
 * - `kms_keys`: keys of tenants for SSE-KMS, with wrapped secrets. They are cached with the buckets.
 * - `changes`: the names that caches must forget, numbered in the order of the commits.
 *
 * The request path reads apps and buckets from a cache (cached-directory.ts). `anvil admin` changes the database itself
 * (admin-*.ts). prepare-databases.ts gets both databases ready when a node starts.
 *
 * Rules:
 * - A change reaches every node within seconds, even if its event is lost (rule `lost-events`, directory.test.ts).
 * - An entry that has changed is never served again, not even while the database is away (cache.test.ts). Others are.
 * - Invented names delay neither known ones nor a revocation (rule `unknown-names`, invented-names.test.ts).
 * - Temporary credentials are in no table: their token holds them (sessions.ts, test/integration/iam/roles.test.ts).
 * - The id of a bucket is never given again (directory.test.ts).
 * - A configuration is checked when it is written. If this version cannot read one, its bucket is not served
 *   (bucket-configuration.test.ts).
 *
 * To add something that can be set on buckets: a file in bucket-configuration/ and a line in its index.ts.
 *
 * Mind: lookups must stay one query for all names that wait (lookups.ts). A new table needs a trigger that records its
 * changes, and a line in metadata/transfer/tables.ts, or it is missing in exports.
 */
export { openDirectory, type CachedDirectory, type DirectoryOptions } from './cached-directory.ts'
export type { Change } from './change-feed.ts'
export { connectionOf, type ListedDatabase } from './regional-databases.ts'
export { DeploymentError } from './deployment.ts'
export { prepareDatabases, type PreparedDatabases, type PrepareOptions } from './prepare-databases.ts'
