/**
 * One cheap query that nodes poll. It tells whether background work is waiting, and whether groups, drains, nodes,
 * kinds of drives, storage classes or the set of health reports changed.
 */
import type { RegionState, WorkStateTable } from '../contract.ts'
import type { Pool } from '../../postgres/pool.ts'
import { CLOCK_MS } from '../commit/references.ts'

const WORK_STATE = `SELECT
  EXISTS (SELECT FROM repair_queue)
    OR EXISTS (SELECT FROM placement_groups WHERE state = 1 OR incoming_drive IS NOT NULL)
    OR EXISTS (SELECT FROM drives WHERE drain IN (1, 2))
    OR EXISTS (SELECT FROM share_reports WHERE topic = 'repair')
    OR EXISTS (SELECT FROM checks WHERE ended_ms IS NULL)
    OR EXISTS (SELECT FROM data_moves WHERE rebalances OR repairs),
  (SELECT count(*) FROM drives WHERE state = 0),
  md5(concat_ws('/',
    (SELECT changed_by FROM placement_groups ORDER BY changed_by DESC LIMIT 1),
    (SELECT max(removed_ms) FROM nodes),
    (SELECT string_agg(drive_id::text || drain, ' ' ORDER BY drive_id) FROM drives WHERE drain > 0),
    (SELECT sum(uuid_hash(drive_id) # hashtext(set_kind)) FROM drives WHERE set_kind IS NOT NULL),
    (SELECT string_agg(c::text, ' ' ORDER BY name) FROM storage_classes AS c),
    (SELECT string_agg(node_id, ' ' ORDER BY node_id) FROM health_reports WHERE until_ms > ${CLOCK_MS})))`

export class WorkState implements WorkStateTable {
  readonly #pool: Pool

  constructor(pool: Pool) {
    this.#pool = pool
  }

  async look(): Promise<RegionState> {
    const [row] = await this.#pool.query<[boolean, number, string]>(WORK_STATE, [], 'work state')
    const [waits, drives, mark] = row!
    return { waits, drives, mark }
  }
}
