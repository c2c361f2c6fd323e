/**
 * An export whose data stays on the drives for a while (rule `export-holds`). Its hold is committed before its snapshot.
 * While the export runs, the hold is a short lease, so that an export that is killed does not keep data for long.
 */
import { randomBytes } from 'node:crypto'
import type pg from 'pg'
import type { NodeId } from '../../../shared/ids.ts'
import { isUnavailable, sqlState, withClient } from '../../postgres/connection.ts'
import { CLOCK_MS } from '../commit/references.ts'
import { EARLIER_NODES } from '../region/nodes.ts'
import type { Databases } from './connections.ts'
import { withExport, type ExportWork } from './export.ts'
import { TransferError } from './format.ts'

/** What became of the data of an export. `ignoredBy` are the running nodes whose version knows no holds. */
export type Keeping = { untilMs: number; ignoredBy: NodeId[] } | { untilMs: null; why: string }

export interface HoldOptions {
  /** How long the data stays, from the begin of the export. With 0, there is no hold. */
  keepMs: number
  /** The hold of a running export lasts this long after each renewal. @default one minute */
  leaseMs?: number
}

const LEASE_MS = 60_000
const RENEWALS_PER_LEASE = 6
/** A commit that waits for a missing standby has no timeout in Postgres. */
const ANSWER_MS = 10_000
const REASONS: Record<string, string> = {
  '25006': 'the regional database is read-only',
  '42P01': 'the regional database has an older schema (`anvil admin migrate`)',
}

/**
 * Like `withExport`, with a hold. If none can be recorded, the export is made all the same. `work` must read all bytes.
 * @throws what `withExport` throws. The hold is then removed
 */
export async function withHeldExport(
  databases: Databases,
  anvil: string,
  { keepMs, leaseMs = LEASE_MS }: HoldOptions,
  work: ExportWork<void>,
): Promise<Keeping> {
  const hold = new Hold(databases.regional, leaseMs)
  let keeping: Keeping = keepMs === 0 ? { untilMs: null, why: '--keep is 0' } : await hold.begin(keepMs).catch(notKept)
  const { untilMs } = keeping
  if (untilMs === null) {
    await withExport(databases, anvil, work)
    return keeping
  }
  const finish = async (): Promise<void> => {
    keeping = await hold.finish(untilMs).catch(notKept)
  }
  try {
    await withExport(databases, anvil, (facts, bytes, progress) => work(facts, beforeLast(bytes, finish), progress), {
      id: hold.id,
      keptUntilMs: untilMs,
    })
    return keeping
  } catch (error) {
    await hold.remove().catch((failure: Error) => {
      if (!hold.mayBeFinished) return // The lease ends by itself.
      const left = `Its data stays until ${new Date(untilMs).toISOString()} all the same (${failure.message})`
      throw new TransferError(`the export has failed: ${(error as Error).message}. ${left}`, { cause: error })
    })
    throw error
  }
}

class Hold {
  readonly id = randomBytes(16).toString('hex')
  mayBeFinished = false
  readonly #config: pg.ClientConfig
  readonly #leaseMs: number
  #timer: NodeJS.Timeout | undefined
  #renewal: Promise<unknown> = Promise.resolve()

  constructor(config: pg.ClientConfig, leaseMs: number) {
    this.#config = { ...config, query_timeout: ANSWER_MS }
    this.#leaseMs = leaseMs
  }

  async begin(keepMs: number): Promise<Keeping> {
    const [row] = await this.#query<{ since: string }>(
      `WITH ended AS (DELETE FROM export_holds WHERE until_ms < ${CLOCK_MS})
       INSERT INTO export_holds (export_id, since_ms, oldest_xid, until_ms)
       VALUES ($1, ${CLOCK_MS}, pg_snapshot_xmin(pg_current_snapshot()), ${CLOCK_MS} + $2) RETURNING since_ms AS since`,
      [this.#leaseMs],
    )
    this.#timer = setInterval(() => {
      // A failed renewal is tried again. If the lease ends meanwhile, `finish` reports that.
      this.#renewal = this.#renewal.then(() => this.#extend(`${CLOCK_MS} + $3`, this.#leaseMs)).catch(() => null)
    }, this.#leaseMs / RENEWALS_PER_LEASE).unref()
    return { untilMs: Number(row!.since) + keepMs, ignoredBy: [] }
  }

  async finish(untilMs: number): Promise<Keeping> {
    await this.#stopRenewing()
    this.mayBeFinished = true
    const ignoredBy = await this.#extend('$3', untilMs)
    if (ignoredBy !== null) return { untilMs, ignoredBy }
    return { untilMs: null, why: 'its hold has ended meanwhile, because a drive is nearly full or the export stalled' }
  }

  async remove(): Promise<void> {
    await this.#stopRenewing()
    await this.#query('DELETE FROM export_holds WHERE export_id = $1', [])
  }

  /**
   * Returns the nodes that ignore holds, or null if the hold has ended. A hold that is about to end counts as ended,
   * because nodes could find it expired before this commit.
   */
  async #extend(until: string, value: number): Promise<NodeId[] | null> {
    const [row] = await this.#query<{ earlier: NodeId[] }>(
      `UPDATE export_holds SET until_ms = ${until} WHERE export_id = $1 AND until_ms > ${CLOCK_MS} + $2
       RETURNING ${EARLIER_NODES} AS earlier`,
      [Math.round(this.#leaseMs / RENEWALS_PER_LEASE), value],
    )
    return row?.earlier ?? null
  }

  async #stopRenewing(): Promise<void> {
    clearInterval(this.#timer)
    await this.#renewal
  }

  /** $1 is the id of the hold. */
  #query<Row extends object>(text: string, values: unknown[]): Promise<Row[]> {
    return withClient(this.#config, async (client) => (await client.query<Row>(text, [this.id, ...values])).rows)
  }
}

function notKept(error: unknown): Keeping {
  const state = sqlState(error)
  if (state === null && !isUnavailable(error)) throw error
  return { untilMs: null, why: REASONS[state ?? ''] ?? `its hold could not be recorded (${(error as Error).message})` }
}

/** Runs `step` before the last chunk. So whoever has the whole export also has its hold. */
async function* beforeLast(chunks: AsyncIterable<Buffer>, step: () => Promise<void>): AsyncGenerator<Buffer, void> {
  let last: Buffer | null = null
  for await (const chunk of chunks) {
    if (last !== null) yield last
    last = chunk
  }
  await step()
  if (last !== null) yield last
}
