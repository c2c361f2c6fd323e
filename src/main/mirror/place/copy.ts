/** Copies the rows of both databases to other servers, which may have other roles, locales and settings. */
import type { ClientConfig } from 'pg'
import { withClient } from '../../postgres/connection.ts'
import type { Databases } from '../../metadata/transfer/connections.ts'
import { withExport } from '../../metadata/transfer/export.ts'
import { loadMetadata } from '../../metadata/transfer/load.ts'

/** Nothing may write to `from` meanwhile. @throws TransferError if `to` is not empty */
export async function copyMetadata(
  from: Databases,
  to: Databases,
  version: string,
  progress: { now: string },
): Promise<number> {
  return withExport(from, version, async (_facts, bytes, read) => {
    const counted = async function* (): AsyncGenerator<Buffer, void> {
      for await (const chunk of bytes) {
        progress.now = `copied ${read.rows} of about ${Math.max(read.rows, read.expected)} rows`
        yield chunk
      }
    }
    return (await loadMetadata(to, counted(), { check: () => Promise.resolve() })).rows
  })
}

/** Says what a deployment has beside one regional database of this region, or returns ''. */
export async function whyNotOneRegion(global: ClientConfig, region: string): Promise<string> {
  const { rows } = await withClient(global, (client) =>
    client.query<{ regions: string[]; further: boolean }>(
      'SELECT ARRAY(SELECT name FROM regions) AS regions, EXISTS (SELECT FROM regional_databases WHERE number > 0) AS further',
    ),
  )
  if (rows[0]!.regions.some((name) => name !== region)) return 'other regions use the global database too'
  return rows[0]!.further ? 'the region has further databases' : ''
}
