/** The database's side of rule `drive-stamps`. The global database and each regional one have such a table. */
import type { DriveId } from '../../shared/ids.ts'

/** What a drive knows of a database. Both numbers are 0 on a drive without a stamp. */
export interface DriveStamp {
  driveId: DriveId
  stamp: number
  /** The database's epoch at the time of the stamp. */
  epoch: number
}

export interface StampComparison {
  /** Grows with each restore that was noticed. In a regional database, it is the timeline. */
  epoch: number
  /** Whether the database lacks the stamp of a drive. */
  isBehind: boolean
  /** The epoch that the database must begin. null if it is not behind, or has a later epoch than the stamps it lacks. */
  neededEpoch: number | null
  /** False from a restore until an operator has checked the database. */
  isConfirmed: boolean
  /** Drives that have lost a stamp which they once had. */
  olderDrives: DriveId[]
  /** The committed stamps, which the drives should now keep. */
  stamps: DriveStamp[]
}

export interface StampTable {
  /** @param advances whether to commit new stamps. A database that needs a new epoch gets none. */
  compare(held: readonly DriveStamp[], advances: boolean): Promise<StampComparison>
  /** Skips the ids that may have been used, and clears `isConfirmed`. Does nothing if `epoch` is reached already. */
  beginEpoch(epoch: number): Promise<void>
  confirm(): Promise<void>
}

export interface StampSchema {
  stampsTable: string
  stateTable: string
  /** SQL for the epoch. It may use the columns of `stateTable`. */
  epoch: string
  /** The statement of `beginEpoch`, with the new epoch as $1. */
  beginEpoch: string
  /**
   * A statement that runs as part of each comparison, because the new stamps hide that one was lacking. `lacked.epoch` is
   * the highest epoch of a lacking stamp, or null.
   */
  whenLacking?: string
}

/** Runs a statement that is safe to repeat. With `name`, it is prepared once for each connection. */
type Query = (text: string, values: unknown[], name?: string) => Promise<unknown[][]>

export function stampTable(query: Query, schema: StampSchema): StampTable {
  const comparison = comparisonSql(schema)
  return {
    async compare(held, advances) {
      const [row] = await query(comparison, [JSON.stringify(held), advances], 'drive stamps')
      if (row === undefined) throw new Error(`the table ${schema.stateTable} is empty: is a dump being restored?`)
      return row[0] as StampComparison
    },
    beginEpoch: async (epoch) => void (await query(schema.beginEpoch, [epoch])),
    confirm: async () => void (await query(`UPDATE ${schema.stateTable} SET is_confirmed = true`, [])),
  }
}

/**
 * It is one statement, so that the database cannot be replaced between the comparison and the new stamps. The clock
 * keeps two copies of a database from giving out the same stamp.
 */
const comparisonSql = ({ stampsTable, stateTable, epoch, whenLacking = 'SELECT' }: StampSchema): string => `
  WITH state AS (
    SELECT ${epoch} AS epoch, is_confirmed FROM ${stateTable}
  ), held AS (
    SELECT h.*, coalesce(s.stamp, 0) AS committed, s.stored
    FROM json_to_recordset($1) AS h ("driveId" text, stamp int8, epoch int4)
    LEFT JOIN ${stampsTable} AS s ON s.drive_id = h."driveId"::uuid
  ), lacked AS (
    SELECT max(held.epoch) AS epoch FROM held, state WHERE committed < stamp OR held.epoch > state.epoch
  ), noted AS (
    ${whenLacking}
  ), advanced AS (
    INSERT INTO ${stampsTable} AS s (drive_id, stamp, stored)
    SELECT "driveId"::uuid, greatest(stamp + 1, (extract(epoch FROM now()) * 1000)::int8), stamp
    FROM held, state, lacked WHERE $2 AND coalesce(lacked.epoch, -1) < state.epoch ORDER BY 1
    ON CONFLICT (drive_id)
    DO UPDATE SET stamp = greatest(s.stamp + 1, excluded.stamp), stored = greatest(s.stored, excluded.stored)
    RETURNING replace(drive_id::text, '-', '') AS id, stamp
  )
  SELECT json_build_object(
    'epoch', state.epoch, 'isBehind', lacked.epoch IS NOT NULL, 'isConfirmed', is_confirmed,
    'neededEpoch', CASE WHEN lacked.epoch >= state.epoch THEN lacked.epoch + 1 END,
    'olderDrives', ARRAY(SELECT "driveId" FROM held WHERE stamp < stored),
    'stamps', ARRAY(SELECT json_build_object('driveId', id, 'stamp', stamp, 'epoch', state.epoch) FROM advanced))
  FROM state, lacked`
