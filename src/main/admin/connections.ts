/** How a command finds the further databases of a region. Nearly every command loads this file: keep it light. */
import type { ClientBase, ClientConfig } from 'pg'
import { connectionOf, selectDatabases } from '../directory/regional-databases.ts'
import type { Keyring } from '../secrets/keyring.ts'

/** The databases of the region by their numbers, without the first one, which the settings name. */
export async function furtherConnections(
  client: ClientBase,
  keyring: Keyring,
  region: string,
): Promise<Map<number, ClientConfig>> {
  // The table is missing before the first start, and before `anvil admin migrate` of the version that brought it.
  const { rows } = await client.query<{ known: boolean }>(
    "SELECT to_regclass('regional_databases') IS NOT NULL AS known",
  )
  const listed = rows[0]!.known ? await selectDatabases(client, region) : []
  const further = new Map<number, ClientConfig>()
  for (const { number, link } of listed) if (link !== null) further.set(number, connectionOf(keyring, region, link))
  return further
}
