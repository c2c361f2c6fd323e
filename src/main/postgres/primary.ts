/**
 * Finds the primary among the servers of one database URL (`postgres://user@a,b,c/anvil`). It asks all servers at once,
 * and caches the result until a connection is lost.
 *
 * A host that has lost power neither closes connections nor refuses new ones. So the search does not wait for all
 * servers. When it finds a new primary, it closes all connections to the old one. Otherwise, each request on those
 * connections would wait for its timeout.
 */
import pg from 'pg'
import { waitAtMost } from '../../shared/concurrency/timeout.ts'
import { AdminError } from '../../shared/admin-error.ts'

export interface Server {
  host: string
  port: number
}

export interface Primary {
  /** A primary shares it with its standbys. Servers that were set up anew have another one. */
  systemId: string
  /** A number that grows with each failover in that system. */
  timeline: number
}

/** Connects to a server and asks for its role. Resolves with null for a standby. */
export type Ask = (server: Server) => Promise<Primary | null>

/** No server takes writes now. One of them may be promoted soon. */
export class NoPrimaryError extends Error {
  override readonly name = 'NoPrimaryError'
}

interface Found extends Primary {
  server: Server
}

/**
 * While some server has not answered, the search asks the standbys again at this interval, in case one was promoted.
 */
const ASK_AGAIN_MS = 1000
/**
 * How long the cached primary is trusted while no connection to it is open. After that, the search runs again, because
 * only an open connection would show a failover.
 */
const UNWATCHED_MS = 5000

const finders = new Map<string, PrimaryFinder>()
const nameOf = ({ host, port }: Server): string => `${host}:${port}`

export class PrimaryFinder {
  readonly #servers: readonly Server[]
  /** The connections to the primary that was found last (`#last`), including those that are still being opened. */
  readonly #clients = new Set<pg.Client>()
  /** The last timeline of each system. */
  readonly #timelines = new Map<string, number>()
  #last: Found | null = null
  #isInDoubt = false
  #watchedMs = 0
  #search: Promise<Server> | null = null

  private constructor(servers: readonly Server[]) {
    this.#servers = servers
  }

  /** All connections of a thread to the same servers share one finder. */
  static of(servers: readonly Server[]): PrimaryFinder {
    const name = servers.map(nameOf).join()
    if (!finders.has(name)) finders.set(name, new PrimaryFinder(servers))
    return finders.get(name)!
  }

  /**
   * Returns the primary. It searches again if the cached result may be out of date.
   * @throws NoPrimaryError; pg.DatabaseError or AdminError if a server refuses the user, the database or the question
   */
  async find(ask: Ask): Promise<Server> {
    const isWatched = this.#clients.size > 0 || performance.now() - this.#watchedMs < UNWATCHED_MS
    if (this.#last !== null && isWatched && !this.#isInDoubt) return this.#last.server
    this.#search ??= search(this.#servers, this.#timelines, ask)
      .then((found) => this.#adopt(found))
      .finally(() => (this.#search = null))
    return this.#search
  }

  /**
   * Registers a client, so that its connection is closed after a failover. Call this after `find` and before
   * connecting.
   */
  watch(client: pg.Client): void {
    this.#clients.add(client)
    client.once('end', () => {
      this.#clients.delete(client)
      this.#watchedMs = performance.now()
    })
  }

  /**
   * Reports that a client's connection has failed. If other connections to the primary are open, a new search starts at
   * once, because they may be waiting for a dead server.
   */
  lost(client: pg.Client, ask: Ask): void {
    // Ignore a failed connection to a former primary. It says nothing about the current one.
    if (this.#last === null || nameOf(client) !== nameOf(this.#last.server)) return
    this.#isInDoubt = true
    this.#clients.delete(client)
    // Ignore an error of this search. The next attempt to connect searches again, and reports the error.
    if (this.#clients.size > 0) this.find(ask).catch(() => {})
  }

  #adopt(found: Found): Server {
    if (found.server !== this.#last?.server) {
      // The primary has another address now. Close the old connections only if the timeline has changed too, which
      // shows a failover. With the same timeline, the two addresses may lead to the same server.
      if (found.timeline !== this.#last?.timeline || found.systemId !== this.#last.systemId)
        for (const client of this.#clients) client.connection.stream.destroy()
      this.#clients.clear()
    }
    this.#last = found
    this.#timelines.set(found.systemId, found.timeline)
    this.#isInDoubt = false
    this.#watchedMs = performance.now()
    return found.server
  }
}

/**
 * Asks all servers, and returns the first one that answers as a primary. Fails if every server has answered or failed,
 * and none is a primary.
 */
async function search(servers: readonly Server[], timelines: ReadonlyMap<string, number>, ask: Ask): Promise<Found> {
  const firstAnswers = new Map(servers.map((server) => [server, ask(server)]))
  const end = Promise.withResolvers<'end'>()
  void Promise.allSettled(firstAnswers.values()).then(() => end.resolve('end'))

  const asPrimary = async (server: Server): Promise<Found> => {
    let primary = await firstAnswers.get(server)!
    while (primary === null) {
      if ((await waitAtMost(ASK_AGAIN_MS, end.promise)) === 'end') throw new NoPrimaryError('is a standby')
      primary = await ask(server)
    }
    const { systemId, timeline } = primary
    const leastTimeline = timelines.get(systemId) ?? 0
    // Each promotion raises the timeline. A lower one means an old primary, where writes would be lost.
    if (timeline < leastTimeline)
      throw new NoPrimaryError(
        `is an earlier primary, on timeline ${timeline} instead of ${leastTimeline}. ` +
          'If you have restored it on purpose, restart this node',
      )
    return { server, systemId, timeline }
  }

  try {
    return await Promise.any(servers.map(asPrimary))
  } catch (error) {
    const reasons = (error as AggregateError).errors as Error[]
    const refusal = reasons.find(
      (reason) =>
        reason instanceof AdminError || (reason instanceof pg.DatabaseError && /^(28|3D)/.test(reason.code ?? '')),
    )
    if (refusal !== undefined) throw refusal
    throw new NoPrimaryError(
      `no server is a primary (${servers.map((server, i) => `${nameOf(server)}: ${reasons[i]!.message}`).join('; ')})`,
      { cause: error },
    )
  } finally {
    end.resolve('end')
  }
}
