/**
 * The table of placement groups. A group is first open, then sealed (no new uploads begin), then closed (no commits).
 * The drives of a closed group are replaced by compare-and-set (rules `group-lock`, `generations` and `moves`).
 */
import { AnvilError } from '../../../shared/errors.ts'
import { GENERATION_SPAN, type DriveId, type PgId } from '../../../shared/ids.ts'
import { STANDARD } from '../../../shared/s3/storage-classes.ts'
import type {
  ClassFloor,
  DatabaseIdentity,
  Partition,
  GroupTable,
  LossCost,
  PgState,
  PlacementGroup,
  WeakGroups,
} from '../contract.ts'
import { EMPTY } from '../region/drives.ts'
import { requireIdentity, TIMELINE } from '../region/identity.ts'
import { skipGroupIdsAfterRestart } from '../region/restores.ts'
import { HAS_SAFE_IDS, lockPrefix, NODE_WITHOUT_FULL_COPIES, OPEN_IN_CLASS, openBatch } from './group-batches.ts'
import { CLOSED } from './group-lock.ts'
import type { GroupBatch } from './interfaces.ts'
import { DELETED_KEPT_MS, KnownGroups, PAGE } from './known-groups.ts'
import type { Logger } from '../../../shared/logger.ts'
import { CLOCK_MS, NOW_MS } from '../commit/references.ts'
import type { Session } from '../../postgres/session.ts'
import type { Lane } from '../commit/transaction.ts'
import { CLASS_OF_GROUP } from './classes.ts'
import type { FullCopyBytes } from './data-moves-model.ts'
import { belowFull, blobsOf, withoutDrives } from './weak-groups.ts'

const STATES: PgState[] = ['open', 'sealed', 'closed']
/**
 * After a failover, sequences skip this many ids: the old primary may have given out ids that the standby never saw.
 */
const FAILOVER_ID_GAP = 1_000_000

/**
 * SQL that hashes a placement group's id to a number below 65536. The number decides which node does the group's
 * background work, and must match tasks/partitions.ts. Indexes use this exact expression.
 */
export const numberOf = (pgId: string): string => `((${pgId} & 65535) * 40503 & 65535)`
/**
 * SQL for one page of groups whose hash (`numberOf`) is at least $1 and below $2. It returns at most $4 groups after
 * the group $3. Both lower bounds are in one comparison: with a separate `>= $1`, Postgres would scan from $1 for each
 * page.
 */
const PAGE_OF_PARTITION = `FROM placement_groups
  WHERE (${numberOf('id')}, id) > (greatest($1::int8, ${numberOf('$3::int8')}), $3::int8) AND ${numberOf('id')} < $2
  ORDER BY ${numberOf('id')}, id LIMIT $4`

/** SQL for a group's generation including the timeline (see GENERATION_SPAN). The subquery runs once for all rows. */
const GENERATION = `generation + (SELECT ${TIMELINE})::int8 * ${GENERATION_SPAN}`
const BYTES = 'coalesce((SELECT bytes FROM placement_group_sizes WHERE pg_id = placement_groups.id), 0)'
/** SQL for a group's size, with 0 for every empty group. The table stores 1 for an empty group that once held data. */
const HELD_BYTES = `coalesce(nullif(${BYTES}, 1), 0)`
const COLUMNS = `id, k, m, members, state, ${GENERATION}, ${BYTES}, opened_ms, incoming_index, incoming_drive,
  full_copies, ${CLASS_OF_GROUP}`
/** The columns for queries that list groups. Unlike COLUMNS, they report the size of every empty group as 0. */
const LISTED = COLUMNS.replace(BYTES, HELD_BYTES)
type Row = [
  id: PgId,
  k: number,
  m: number,
  members: DriveId[],
  state: number,
  generation: number,
  bytes: number,
  openedMs: number,
  incomingIndex: number | null,
  incomingDrive: DriveId | null,
  fullCopies: boolean,
  storageClass: string,
]

function groupOf(row: Row): PlacementGroup {
  const [id, k, m, members, code, generation, bytes, openedMs, index, drive, fullCopies, storageClass] = row
  const state = code === OPEN_IN_CLASS ? 'open' : STATES[code]!
  const incoming = index === null || drive === null ? null : { index, drive }
  return { id, k, m, members, state, generation, bytes, openedMs, incoming, fullCopies, storageClass }
}

export class PlacementGroups implements GroupTable {
  readonly #requests: Lane
  readonly #background: Lane
  readonly #logger: Logger
  readonly #known: KnownGroups
  /** For each placement group, the bytes that this node has added and removed since the last `flushBytes`. */
  #bytes = new Map<number, { added: number; removed: number }>()

  /** @param background the connections for background work, so that it does not delay the queries of requests */
  constructor(requests: Lane, background: Lane, logger: Logger) {
    this.#requests = requests
    this.#background = background
    this.#logger = logger
    this.#known = new KnownGroups({
      changes: async ({ from, to }, since) => {
        // `until` is the id of the oldest running transaction. All earlier ones have ended, so their changes are in
        // this answer or in an earlier one. The `+ 0` keeps Postgres from scanning all groups in the hash range, so
        // that it uses the index on `changed_by`.
        const rows = await background.pool.query<
          [until: string, timeline: number, nowMs: number, deleted: PgId[], ...Row]
        >(
          `SELECT pg_snapshot_xmin(pg_current_snapshot())::text, ${TIMELINE}, ${NOW_MS},
             ARRAY(SELECT id FROM missing_groups WHERE changed_by >= $1::xid8), g.*
           FROM (VALUES (1)) AS one LEFT JOIN (
             SELECT ${LISTED} FROM placement_groups
             WHERE changed_by >= $1::xid8 AND ${numberOf('id')} + 0 >= $2 AND ${numberOf('id')} + 0 < $3
           ) AS g ON true ORDER BY g.id`,
          [since, from, to],
        )
        const [until, timeline, nowMs, deleted] = rows[0]!
        return {
          until,
          timeline,
          nowMs,
          deleted,
          rows: rows.flatMap(([, , , , ...row]) => ((row[0] as PgId | null) === null ? [] : groupOf(row))),
        }
      },
      page: ({ from, to }, after, limit) => this.#select(PAGE_OF_PARTITION, [from, to, after, limit]),
      sizes: ({ from, to }, after, limit) =>
        background.pool.query<[PgId, number]>(`SELECT id, ${HELD_BYTES} ${PAGE_OF_PARTITION}`, [
          from,
          to,
          after,
          limit,
        ]),
    })
  }

  async get(id: PgId): Promise<PlacementGroup | null> {
    const [row] = await this.#requests.pool.query<Row>(`SELECT ${COLUMNS} FROM placement_groups WHERE id = $1`, [id])
    return row === undefined ? null : groupOf(row)
  }

  async getMany(ids: readonly PgId[]): Promise<Map<PgId, PlacementGroup>> {
    const groups =
      ids.length === 0
        ? []
        : await this.#select('FROM placement_groups WHERE id = ANY($1::int8[])', [[...new Set(ids)]])
    return new Map(groups.map((group) => [group.id, group]))
  }

  async list({ states = STATES }: { states?: PgState[] } = {}): Promise<PlacementGroup[]> {
    const all: PlacementGroup[] = []
    for (;;) {
      const page = await this.#select(
        'FROM placement_groups WHERE state = ANY($1::int2[]) AND id > $2 ORDER BY id LIMIT $3',
        [
          states.flatMap((state) => (state === 'open' ? [0, OPEN_IN_CLASS] : STATES.indexOf(state))),
          all.at(-1)?.id ?? 0,
          PAGE,
        ],
      )
      all.push(...page)
      if (page.length < PAGE) return all
    }
  }

  ofPartition(
    partition: Partition,
    { states = STATES, sizes }: { states?: PgState[]; sizes?: true } = {},
  ): Promise<readonly PlacementGroup[]> {
    return this.#known.look(partition, states, sizes ?? false)
  }

  onDrives(driveIds: readonly DriveId[], page?: { after: PgId | 0; limit: number }): Promise<PlacementGroup[]> {
    // The `+ 0` keeps Postgres from scanning the primary key, so that it uses the index on `members`.
    return this.#select('FROM placement_groups WHERE members && $1::uuid[] AND id + 0 > $2 ORDER BY id + 0 LIMIT $3', [
      driveIds,
      page?.after ?? 0,
      page?.limit ?? null,
    ])
  }

  moving(): Promise<PlacementGroup[]> {
    return this.#select('FROM placement_groups WHERE incoming_drive IS NOT NULL ORDER BY id + 0', [])
  }

  async bytesOnDrives(): Promise<Map<DriveId, number>> {
    return new Map(
      await this.#background.pool.query<[DriveId, number]>(
        `WITH sized AS MATERIALIZED (
         SELECT CASE WHEN incoming_drive IS NULL THEN members
           ELSE array_replace(members, members[incoming_index + 1], incoming_drive) END AS members,
           ${HELD_BYTES}::float8 / k AS bytes
         FROM placement_groups
       ) SELECT drive_id, sum(bytes) FROM (SELECT unnest(members) AS drive_id, bytes FROM sized) AS shards
       GROUP BY drive_id`,
      ),
    )
  }

  belowFull(
    code: { k: number; m: number } | null,
    absent: readonly DriveId[],
    floors?: readonly ClassFloor[],
  ): Promise<WeakGroups> {
    return belowFull(this.#background.pool, code, absent, floors)
  }

  withoutDrives(driveIds: readonly DriveId[], absent: readonly DriveId[]): Promise<LossCost> {
    return withoutDrives(this.#background.pool, driveIds, absent)
  }

  async open(k: number, m: number, members: DriveId[], storageClass = STANDARD): Promise<PlacementGroup> {
    const shape = { k, m, members, fullCopies: false, storageClass }
    for (;;) {
      const group = (await findOpen(this.#requests.pool, shape)) ?? (await this.#make(shape))
      if (!group.fullCopies) return group
      // The open group on these drives is for full copies, and large blobs must not go into it. Only one group with
      // this code and these drives can be open. So seal that group, and open an ordinary one in the next round.
      await this.seal(group.id)
    }
  }

  async openFullCopies(members: DriveId[], storageClass = STANDARD): Promise<PlacementGroup | null> {
    const { pool } = this.#requests
    const shape = { k: 1, m: members.length - 1, members, fullCopies: true, storageClass }
    const open = await findOpen(pool, shape)
    if (open !== null) return open
    const older = await pool.query(NODE_WITHOUT_FULL_COPIES)
    return older.length > 0 ? null : this.#make(shape)
  }

  async openMany(batch: GroupBatch): Promise<PlacementGroup[]> {
    const { pool, transactions } = this.#requests
    const safe = await pool.query(`SELECT 1 WHERE ${HAS_SAFE_IDS}`)
    if (safe.length === 0) await transactions.run((session) => this.#makeIdsSafe(session))
    const rows = await openBatch<Row>(pool, batch, COLUMNS)
    return rows.map(groupOf)
  }

  async fullCopiesLeft(): Promise<number | null> {
    const [row] = await this.#requests.pool.query<[number]>(
      `SELECT (SELECT coalesce(sum(${HELD_BYTES}), 0)::int8 FROM placement_groups WHERE full_copies)
       FROM placement_groups AS g WHERE full_copies AND (${blobsOf('g', 1)}) IS NOT NULL LIMIT 1`,
    )
    return row?.[0] ?? null
  }

  async fullCopyBytes(): Promise<FullCopyBytes> {
    const [row] = await this.#background.pool.query<[number, number]>(
      `SELECT coalesce(sum(bytes), 0)::int8, coalesce(sum(bytes * (1 + m)), 0)::int8
       FROM placement_groups JOIN placement_group_sizes ON pg_id = id WHERE full_copies AND bytes > 1`,
    )
    const [bytes, storedBytes] = row!
    return { bytes, storedBytes }
  }

  /** Opens a group. If another node has just opened one with this code and these members, returns that one. */
  #make(shape: Shape): Promise<PlacementGroup> {
    const { k, m, members, fullCopies, storageClass } = shape
    const find = (session: Session): Promise<PlacementGroup | null> => findOpen(session, shape)
    return this.#requests.transactions.run(async (session) => {
      await this.#makeIdsSafe(session)
      // Lock, so that only one node at a time opens this group. Otherwise each node that loses the race would use up an
      // id. The ids of deleted groups are stored as ranges (deleted-groups.ts), and each unused id splits a range.
      await session.query('SELECT pg_advisory_xact_lock(hashtextextended($1, 0))', [lockPrefix(k, m) + members.join()])
      const other = await find(session)
      if (other !== null) return other
      // Refuse the group if more than m of its drives were declared lost, because its data would be lost too. This can
      // happen when an operator removes a running node. Its drives are then declared lost, but until it exits, it sees
      // only these drives and tries to write to them.
      const drives = await session.query<[state: number, drain: number]>(
        'SELECT state, drain FROM drives WHERE drive_id = ANY($1::uuid[]) ORDER BY drive_id FOR SHARE',
        [members],
      )
      if (drives.filter(([state]) => state === 1).length > m)
        throw new AnvilError('InsufficientRedundancy', 'these drives were declared lost')
      // Refuse drives that were emptied by a drain, because the operator may remove them at any time.
      if (drives.some(([, drain]) => drain === EMPTY))
        throw new AnvilError('InsufficientRedundancy', 'one of these drives was drained and is out of use')
      for (;;) {
        // A node of an earlier version does not take the advisory lock. If such a node inserts the same group, this
        // statement waits for that commit and inserts nothing. `find` then returns the other node's row.
        await session.query(
          `WITH made AS (
             INSERT INTO placement_groups (k, m, members, full_copies, opened_ms, storage_class, state)
             VALUES ($1, $2, $3::uuid[], $4, ${NOW_MS}, $5, $6)
             ON CONFLICT DO NOTHING RETURNING id
           ) INSERT INTO placement_group_sizes SELECT id, 0 FROM made`,
          [k, m, members, fullCopies, ...(storageClass === STANDARD ? [null, 0] : [storageClass, OPEN_IN_CLASS])],
        )
        const made = await find(session)
        if (made !== null) return made
      }
    })
  }

  async seal(id: PgId): Promise<void> {
    await this.#requests.pool.query(
      `UPDATE placement_groups SET state = 1, sealed_ms = ${CLOCK_MS} WHERE id = $1 AND state <= 0`,
      [id],
    )
  }

  /** Closes the group. The update waits for running commits into the group, which hold a shared lock on its row. */
  async close(id: PgId): Promise<void> {
    await this.#background.pool.query('UPDATE placement_groups SET state = 2 WHERE id = $1 AND state < 2', [id])
  }

  async closed(after: PgId | null, limit: number): Promise<{ id: PgId; bytes: number }[]> {
    const rows = await this.#background.pool.query<[PgId, number]>(
      `SELECT id, ${BYTES} FROM placement_groups WHERE state = ${CLOSED} AND id > $1 ORDER BY id LIMIT $2`,
      [after ?? 0, limit],
    )
    return rows.map(([id, bytes]) => ({ id, bytes }))
  }

  async sealed(): Promise<{ ids: PgId[]; turns: number }> {
    const [row] = await this.#background.pool.query<[PgId[], number]>(
      'SELECT ARRAY(SELECT id FROM placement_groups WHERE state = 1 ORDER BY id), placement_turns FROM regional_marker',
    )
    const [ids, turns] = row!
    return { ids, turns }
  }

  async takeTurns(turns: number): Promise<void> {
    await this.#background.pool.query('UPDATE regional_marker SET placement_turns = placement_turns + $1', [turns])
  }

  /** Deletes old entries of `missing_groups`. That table tells the caches of nodes which groups were deleted. */
  async tidy(): Promise<void> {
    await this.#background.pool.query(`DELETE FROM missing_groups WHERE deleted_ms < ${NOW_MS} - $1`, [DELETED_KEPT_MS])
  }

  async closable(): Promise<PgId[]> {
    const rows = await this.#background.pool.query<[PgId]>(
      `SELECT g.id FROM placement_groups g WHERE g.state = 1 AND NOT EXISTS (
         SELECT FROM nodes n
         WHERE n.process_id IS NOT NULL AND n.lease_until_ms >= ${CLOCK_MS}
           AND (n.reported_ms <= g.sealed_ms OR g.id = ANY (n.in_use))
       ) ORDER BY g.id`,
    )
    return rows.map(([id]) => id)
  }

  beginMove(id: PgId, index: number, to: DriveId, generation: number): Promise<PlacementGroup | null> {
    return this.#background.transactions.run(async (session) => {
      const [drive] = await session.query<[state: number, drain: number]>(
        'SELECT state, drain FROM drives WHERE drive_id = $1 FOR SHARE',
        [to],
      )
      if (drive !== undefined && drive.some((mark) => mark > 0)) return null
      const [row] = await session.query<Row>(
        `UPDATE placement_groups SET incoming_index = $2::int2, incoming_drive = $3::uuid, generation = generation + 1
         WHERE id = $1 AND state = ${CLOSED} AND $2::int2 BETWEEN 0 AND k + m - 1 AND NOT members @> ARRAY[$3::uuid]
           AND ${sameGeneration('$4')}
         RETURNING ${COLUMNS}`,
        [id, index, to, generation],
      )
      return row === undefined ? null : groupOf(row)
    })
  }

  async giveUpMove(id: PgId, generation: number): Promise<boolean> {
    const rows = await this.#background.pool.query(
      `UPDATE placement_groups SET incoming_index = NULL, incoming_drive = NULL, generation = generation + 1
       WHERE id = $1 AND incoming_drive IS NOT NULL AND ${sameGeneration('$2')} RETURNING id`,
      [id, generation],
    )
    return rows.length === 1
  }

  replaceMember(
    id: PgId,
    index: number,
    from: DriveId,
    to: DriveId,
    generation: number,
    under?: DatabaseIdentity,
  ): Promise<boolean> {
    return this.#background.transactions.run(async (session) => {
      await requireIdentity(session, under)
      const rows = await session.query(
        `UPDATE placement_groups
         SET members[$2::int4 + 1] = $4::uuid, generation = generation + 1, incoming_index = NULL, incoming_drive = NULL
         WHERE id = $1 AND state = ${CLOSED} AND members[$2::int4 + 1] = $3::uuid AND ${sameGeneration('$5')}
           AND (incoming_index IS NULL OR (incoming_index = $2::int4 AND incoming_drive = $4::uuid))
         RETURNING id`,
        [id, index, from, to, generation],
      )
      return rows.length === 1
    })
  }

  /**
   * Changes the size of a group by `bytes`, which is negative for removed blobs. The next `flushBytes` writes the
   * change to the database.
   */
  addBytes(pgId: number, bytes: number): void {
    const noted = this.#bytes.get(pgId) ?? { added: 0, removed: 0 }
    noted[bytes < 0 ? 'removed' : 'added'] += Math.abs(bytes)
    this.#bytes.set(pgId, noted)
  }

  /**
   * Writes the collected changes of size to the database. Sizes are approximate, because a crash loses these changes.
   */
  async flushBytes(): Promise<void> {
    if (this.#bytes.size === 0) return
    const bytes = this.#bytes
    this.#bytes = new Map()
    const ids = [...bytes.keys()].sort((a, b) => a - b)
    try {
      await this.#requests.pool.query(
        // Only update, never insert, so that a group that was deleted meanwhile gets no row. A group that has held data
        // keeps a size of at least 1, so that 0 means "never used".
        `UPDATE placement_group_sizes AS s
         SET bytes = greatest(least(s.bytes + n.added, 1), s.bytes + n.added - n.removed)
         FROM (SELECT * FROM unnest($1::int8[], $2::int8[], $3::int8[]) AS new (id, added, removed) ORDER BY id) AS n
         WHERE s.pg_id = n.id`,
        [ids, ids.map((id) => bytes.get(id)!.added), ids.map((id) => bytes.get(id)!.removed)],
      )
    } catch (error) {
      for (const [id, { added, removed }] of bytes) {
        this.addBytes(id, added)
        this.addBytes(id, -removed)
      }
      this.#logger.warn({ err: error }, 'cannot note the sizes of placement groups')
    }
  }

  async #select(from: string, values: unknown[]): Promise<PlacementGroup[]> {
    return (await this.#background.pool.query<Row>(`SELECT ${LISTED} ${from}`, values)).map(groupOf)
  }

  async #makeIdsSafe(session: Session): Promise<void> {
    await this.#skipIdsAfterFailover(session)
    await skipGroupIdsAfterRestart(session)
  }

  /** After a failover, advances the sequences, so that ids which only the old primary knew are not given out again. */
  async #skipIdsAfterFailover(session: Session): Promise<void> {
    const [marker] = await session.query<[known: number, now: number]>(
      `SELECT timeline, ${TIMELINE} FROM regional_marker`,
    )
    if (marker === undefined || marker[0] === marker[1]) return
    const [locked] = await session.query<[known: number]>('SELECT timeline FROM regional_marker FOR UPDATE')
    if (locked![0] === marker[1]) return
    if (locked![0] !== 0) {
      for (const sequence of ['placement_group_id', 'repair_entry_id', 'event_id']) {
        await session.query(`SELECT setval('${sequence}', nextval('${sequence}') + ${FAILOVER_ID_GAP})`)
      }
    }
    await session.query('UPDATE regional_marker SET timeline = $1', [marker[1]])
  }
}

type Shape = Pick<PlacementGroup, 'k' | 'm' | 'members' | 'fullCopies' | 'storageClass'>

async function findOpen(on: Pick<Session, 'query'>, shape: Shape): Promise<PlacementGroup | null> {
  const { k, m, members, fullCopies, storageClass } = shape
  const select = `SELECT ${COLUMNS} FROM placement_groups WHERE k = $1 AND m = $2 AND members = $3::uuid[]`
  const [row] = await (storageClass === STANDARD
    ? on.query<Row>(`${select} AND state = 0`, [k, m, members])
    : on.query<Row>(`${select} AND state = ${OPEN_IN_CLASS} AND storage_class = $4 AND full_copies = $5`, [
        k,
        m,
        members,
        storageClass,
        fullCopies,
      ]))
  return row === undefined ? null : groupOf(row)
}

/**
 * SQL that is true if the group's row still has the generation `parameter`. The parameter combines the timeline and the
 * stored generation (see GENERATION_SPAN), so both are compared.
 */
const sameGeneration = (parameter: string): string =>
  `generation = ${parameter}::int8 % ${GENERATION_SPAN} AND ${TIMELINE} = ${parameter}::int8 / ${GENERATION_SPAN}`
