/**
 * Polls the list of changes in the global database. This is how changes by an operator or by another region reach this
 * node's cache.
 */
import type { ClientBase } from 'pg'
import type { Logger } from '../../shared/logger.ts'
import type { GlobalPool } from './global-pool.ts'

/** An access key or a bucket that has changed. `key` is the id of the access key, or the name of the bucket. */
export interface Change {
  kind: 'app' | 'bucket'
  key: string
  /** The number in the table `changes`. It is missing if a thread announces its own change before a poll. */
  number?: number
}

export type NumberedChange = Required<Change>

export interface ChangeFeed {
  /** Asks the database now. Returns the changes of the last seconds, so two calls may return the same change. */
  now(): Promise<Change[]>
  /** Asks the database now, but does not call `onPolled`. Use it when many threads ask at the same moment. */
  catchUp(): Promise<void>
  /** The number of the latest change that a poll has seen, or null before the first one. */
  position(): number | null
  stop(): Promise<void>
}

interface FeedOptions {
  pool: GlobalPool
  onChange(change: NumberedChange): void
  /** Called when a database was added to a region or an encryption key was recorded, with the number of that change. */
  onDatabase(number: number): void
  /**
   * Called when changes may have been missed, so that everything in the cache may be stale. `head` is the number of the
   * latest change. `isRestored` is true if that number went down.
   */
  onGap(head: number, isRestored: boolean): void
  /** Called at the end of a regular poll and of `now()`, if the poll has succeeded. */
  onPolled(): void
  logger: Logger
  /** The time until the next poll. @default 2 s */
  pauseMs?(): number
}

/**
 * How many of the latest changes the table `changes` keeps (migrations/global/0001_directory.sql). A node that falls
 * further behind has missed some.
 */
const KEPT = 10_000
/** `now()` also returns changes that were seen this recently, because a regular poll may have found them first. */
const RECENT_MS = 5000
const MAX_RECENT = 1000
const PAUSE_MS = 2000

interface FeedRow {
  head: string
  number: string | null
  kind: Change['kind'] | 'database' | null
  key: string | null
}

/** Starts polling, and resolves after the first poll. If the database was down, `onGap` is called once it is back. */
export async function followChanges({
  pool,
  onChange,
  onDatabase,
  onGap,
  onPolled,
  logger,
  pauseMs = () => PAUSE_MS,
}: FeedOptions): Promise<ChangeFeed> {
  /** The number of the last change that was seen, or null before the first successful poll. */
  let position: number | null = null
  let recent: { change: Change; seenMs: number }[] = []

  const poll = async (): Promise<void> => {
    const rows = await pool.read((client) => selectChanges(client, position), { lane: 'background' })
    const head = Number(rows[0]?.head ?? 0)
    // Detect whether this node has missed changes. `head` is the number of the latest change in the database. If it is
    // too far ahead, the older changes have been deleted. If it went down, the database was restored from a backup.
    const isRestored = position !== null && head < position
    const isGap = position === null || isRestored || head - position > KEPT
    position = head
    if (isGap) return onGap(head, isRestored)
    for (const { kind, key, number } of rows) {
      if (kind === 'database') onDatabase(Number(number))
      else if (kind !== null && key !== null) seen({ kind, key, number: Number(number) })
    }
  }

  const seen = (change: NumberedChange): void => {
    recent.push({ change, seenMs: performance.now() })
    if (recent.length > MAX_RECENT) recent = recent.slice(-MAX_RECENT / 2)
    onChange(change)
  }

  let timer: NodeJS.Timeout | undefined
  let retry: NodeJS.Timeout | undefined
  let dueMs = Infinity
  let isStopped = false
  /** Plans the next regular poll, unless an earlier one is planned. */
  const plan = (inMs: number): void => {
    if (isStopped || performance.now() + inMs >= dueMs) return
    clearTimeout(timer)
    dueMs = performance.now() + inMs
    timer = setTimeout(() => {
      dueMs = Infinity
      void tryPoll(onPolled)
    }, inMs).unref()
  }

  /** Polls run one after the other. With two at once, the slower answer could report old changes as new. */
  let last = Promise.resolve()
  const tryPoll = (after?: () => void): Promise<void> =>
    (last = last.then(async () => {
      clearTimeout(retry)
      try {
        await poll()
        after?.()
      } catch (error) {
        logger.debug({ err: error }, 'the change sequence of the global database could not be read')
        // Try again soon, because the next regular poll may be minutes away. The retry does not call `onPolled`,
        // because all threads retry at the same time when the database is back.
        if (!isStopped) retry = setTimeout(() => void tryPoll(), PAUSE_MS).unref()
      }
      plan(pauseMs())
    }))

  await tryPoll()
  return {
    async now() {
      await tryPoll(onPolled)
      return recent.filter(({ seenMs }) => performance.now() - seenMs < RECENT_MS).map(({ change }) => change)
    },
    catchUp: () => tryPoll(),
    position: () => position,
    async stop() {
      isStopped = true
      clearTimeout(timer)
      clearTimeout(retry)
      await last
    },
  }
}

/**
 * Reads the changes after number `position`, or none if `position` is null. The result always has at least one row,
 * because each row also carries `head`, the number of the latest change.
 */
async function selectChanges(client: ClientBase, position: number | null): Promise<FeedRow[]> {
  const { rows } = await client.query<FeedRow>({
    name: 'changes',
    text: `SELECT h.number AS head, c.number, c.kind, c.key FROM change_head h
      LEFT JOIN changes c ON c.number > $1 ORDER BY c.number`,
    values: [position ?? Number.MAX_SAFE_INTEGER],
  })
  return rows
}
