/**
 * Removal pauses when a database gets another identity (rule `lesser-database`). A whole restore and a move lose nothing,
 * so they confirm their result. They must not end a pause that had another reason.
 */
import type { ClientConfig } from 'pg'
import { isSame, markText } from '../../maintenance/collection/removal-guard.ts'
import type { ObjectMetadata } from '../../metadata/contract.ts'
import { openObjectMetadata } from '../../metadata/index.ts'
import { withClient } from '../../postgres/connection.ts'

/** The mark of each drive with the identity of the region's first database. */
export const DATABASE_MARK = 'database'

export const quiet = { debug() {}, info() {}, warn() {}, error() {} }

export async function withMetadata<T>(
  connection: ClientConfig,
  work: (metadata: ObjectMetadata) => Promise<T>,
): Promise<T> {
  const metadata = await openObjectMetadata({ connection, logger: quiet })
  try {
    return await work(metadata)
  } finally {
    await metadata.close()
  }
}

/**
 * Whether no removal was waiting for an operator to check these databases.
 * @param marks the DATABASE_MARK of some drives
 * @param newTimelines by how much a recovery has raised the timeline since
 */
export async function wasSettled(
  { regional, global }: { regional: ClientConfig; global: ClientConfig | null },
  marks: readonly (string | null)[],
  newTimelines = 0,
): Promise<boolean> {
  const isConfirmed = (config: ClientConfig, table: string): Promise<boolean> =>
    withClient(config, async (client) => (await client.query(`SELECT FROM ${table} WHERE is_confirmed`)).rowCount === 1)
  if (!(await isConfirmed(regional, 'restore_state'))) return false
  if (global !== null && !(await isConfirmed(global, 'global_restore_state'))) return false
  const { identity, verdict } = await withMetadata(regional, (metadata) => metadata.verdicts.current())
  const before = { systemId: identity.systemId, timeline: identity.timeline - newTimelines }
  const isKnown = marks.length > 0 && marks.every((mark) => mark === null || mark === markText(before))
  return verdict.doubt === '' && (isKnown || isSame(verdict, before))
}

export const confirmDatabase = (regional: ClientConfig): Promise<unknown> =>
  withMetadata(regional, (metadata) => metadata.verdicts.confirm())
