/**
 * The databases of a region that has more than one. The list is in the global database, and each bucket names the
 * database that it is in.
 */
import type { ClientBase, ClientConfig } from 'pg'
import { clientConfigOfUrl } from '../postgres/connection.ts'
import type { Keyring } from '../secrets/keyring.ts'
import type { DatabaseLink } from './contract.ts'

export interface ListedDatabase {
  number: number
  /** How to reach the database. It is null for database 0, which is REGIONAL_DATABASE_URL. */
  link: DatabaseLink | null
  /**
   * The size of the database. It is null until all nodes have begun to use this database. While it is null, no new
   * buckets are placed there.
   */
  bytes: number | null
  buckets: number
}

/** SQL for the `DatabaseLink` of a row of `buckets`, as JSON. It is null for a bucket in database 0. */
export const LINK_OF_BUCKET = `CASE WHEN buckets.database_number > 0 THEN (
  SELECT json_build_object('number', d.number, 'keyId', d.url_key_id, 'wrapped', d.url) FROM regional_databases d
  WHERE d.region = buckets.region AND d.number = buckets.database_number) END`

/**
 * SQL for the number of the database that gets a new bucket of region `r.name`: the smallest one. Databases that were
 * not measured in the last minute are probably down, so they come last.
 */
export const LEAST_USED = `coalesce((
  SELECT d.number FROM regional_databases d WHERE d.region = r.name AND d.bytes IS NOT NULL
  ORDER BY d.measured_at > now() - interval '1 minute' DESC, d.bytes, d.number LIMIT 1), 0)`

/**
 * The context string with which a database's URL is encrypted. Decryption needs the same string, so a URL that is
 * copied to another row cannot be decrypted.
 */
export const databaseUrlPurpose = (region: string, number: number): string => `regional-database/${region}/${number}`

/**
 * Decrypts the stored URL of a regional database other than database 0, and returns its connection settings.
 * @throws KeyringError
 */
export const connectionOf = (
  keyring: Keyring,
  region: string,
  { number, keyId, wrapped }: DatabaseLink,
): ClientConfig => clientConfigOfUrl(keyring.unwrap(keyId, wrapped, databaseUrlPurpose(region, number)).toString())

/** Lists the databases of a region, including database 0. The list is empty if the region has only that one. */
export async function selectDatabases(client: ClientBase, region: string): Promise<ListedDatabase[]> {
  const { rows } = await client.query<{
    number: number
    url_key_id: string | null
    url: string | null
    bytes: string | null
    buckets: number
  }>(
    `SELECT number, url_key_id, url, bytes,
       (SELECT count(*)::integer FROM buckets b WHERE b.region = d.region AND b.database_number = d.number) AS buckets
     FROM regional_databases d WHERE region = $1 ORDER BY number`,
    [region],
  )
  return rows.map(({ number, url_key_id: keyId, url: wrapped, bytes, buckets }) => ({
    number,
    link: keyId === null || wrapped === null ? null : { number, keyId, wrapped },
    bytes: bytes === null ? null : Number(bytes),
    buckets,
  }))
}

/**
 * Adds a database to the region's list. The database must already be prepared for use. Also adds the region's first
 * database (number 0), if that is not listed yet.
 */
export async function insertDatabase(
  client: ClientBase,
  keyring: Keyring,
  region: string,
  number: number,
  url: string,
): Promise<void> {
  const { keyId, wrapped } = keyring.wrap(Buffer.from(url), databaseUrlPurpose(region, number))
  await client.query('INSERT INTO regional_databases (region, number) VALUES ($1, 0) ON CONFLICT DO NOTHING', [region])
  await client.query('INSERT INTO regional_databases (region, number, url_key_id, url) VALUES ($1, $2, $3, $4)', [
    region,
    number,
    keyId,
    wrapped,
  ])
}

export async function setDatabaseUrl(
  client: ClientBase,
  keyring: Keyring,
  region: string,
  number: number,
  url: string,
): Promise<void> {
  const { keyId, wrapped } = keyring.wrap(Buffer.from(url), databaseUrlPurpose(region, number))
  await client.query('UPDATE regional_databases SET url_key_id = $3, url = $4 WHERE region = $1 AND number = $2', [
    region,
    number,
    keyId,
    wrapped,
  ])
}

export async function noteDatabaseSize(
  client: ClientBase,
  region: string,
  number: number,
  bytes: number,
): Promise<void> {
  await client.query(
    'UPDATE regional_databases SET bytes = $3, measured_at = now() WHERE region = $1 AND number = $2',
    [region, number, bytes],
  )
}
