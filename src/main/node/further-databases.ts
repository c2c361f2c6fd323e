/**
 * Manages this node's use of the "further" databases: the regional databases other than REGIONAL_DATABASE_URL
 * (docs/operate/postgres.md). The global database lists them. In each of them, this node holds a lease, registers its
 * drives and runs background work. So if one database is down, only the work for that database waits.
 */
import { waitAtMost } from '../../shared/concurrency/timeout.ts'
import { databaseOf, type DeploymentId, type DriveId, type NodeId } from '../../shared/ids.ts'
import type { Logger } from '../../shared/logger.ts'
import type { Damage } from '../../shared/native.ts'
import type { LocalDrives } from '../cluster/drives/local-drives.ts'
import type { DatabaseLink } from '../directory/contract.ts'
import { connectionOf, type ListedDatabase } from '../directory/index.ts'
import { loggerOf, type RegionalStorage, type StorageRuntime } from './threads/runtime.ts'
import type { ObjectMetadata } from '../metadata/contract.ts'
import { describe } from '../postgres/connection.ts'
import { MIGRATIONS, SchemaError, schemaState } from '../postgres/migrate.ts'
import { checkDatabase } from '../postgres/requirements.ts'
import { whileAway } from '../postgres/while-away.ts'
import type { DatabaseWork } from './background-work.ts'
import type { NodeLease, NodeLeaseOptions } from './lease.ts'

export interface FurtherDatabasesOptions {
  storage: StorageRuntime
  region: string
  deploymentId: DeploymentId
  nodeId: NodeId
  processId: string
  drives: Pick<LocalDrives, 'all'>
  logger: Logger
  lease(database: number, storage: RegionalStorage, report: NodeLeaseOptions['report'], logger: Logger): NodeLease
  work(database: number, storage: RegionalStorage, lease: NodeLease, logger: Logger): DatabaseWork
  /**
   * Returns which reads and uploads are running on this node. Each lease renewal stores this in the database, so that
   * other nodes do not remove data that is in use.
   */
  report: NodeLeaseOptions['report']
  /** The background tasks for the region's first database, which is number 0 (REGIONAL_DATABASE_URL). */
  first: DatabaseWork
}

/**
 * How often the size of each database is measured. A database gets no new buckets if its last measurement is more than
 * a minute old.
 */
const MEASURE_MS = 15_000
/**
 * How long a starting node waits for the additional regional databases. The wait is short, because one of them may be
 * down.
 */
const START_WAIT_MS = 3000

interface Part {
  storage: RegionalStorage
  /** Resolves when this node has begun to use the database, or when the node stops. */
  begun: Promise<void>
  lease: NodeLease
  work: DatabaseWork | null
}

export class FurtherDatabases {
  readonly #options: FurtherDatabasesOptions
  readonly #parts = new Map<number, Part>()
  readonly #ending = new AbortController()
  #looking: Promise<void> = Promise.resolve()
  #timer: NodeJS.Timeout | null = null
  #started = false

  constructor(options: FurtherDatabasesOptions) {
    this.#options = options
  }

  /**
   * Connects to all additional databases of the region, and waits for them for at most START_WAIT_MS. Databases that
   * are down are retried in the background.
   */
  async start(): Promise<void> {
    this.#started = true
    await this.look()
    await waitAtMost(START_WAIT_MS, Promise.all([...this.#parts.values()].map(({ begun }) => begun)))
  }

  /**
   * Reads the list of the region's databases again, and starts to use any new ones. Call it when an operator may have
   * added a database.
   */
  look(): Promise<void> {
    this.#looking = this.#looking
      .then(() => this.#look())
      .catch((error: unknown) => {
        this.#options.logger.warn(
          { err: error },
          'the list of the databases of the region could not be read, trying again',
        )
        this.#lookLater()
      })
    return this.#looking
  }

  /** The background work of each database that is in use, by its number. */
  get work(): ReadonlyMap<number, DatabaseWork> {
    const others = [...this.#parts].flatMap(([number, { work }]) => (work === null ? [] : [[number, work] as const]))
    return new Map([[0, this.#options.first], ...others])
  }

  /**
   * Reports a damaged shard to the background work of its database. If that work has not started yet, the report is
   * dropped, and the damage is found again later.
   */
  damaged(one: Damage): void {
    const database = databaseOf(one.pgId)
    ;(database === 0 ? this.#options.first : this.#parts.get(database)?.work)?.damaged(one)
  }

  /**
   * Call this when a drive of this node has come online. It renews the node's lease in each additional database, which
   * also registers the drive there.
   */
  driveOnline(): void {
    for (const { lease } of this.#parts.values()) lease.renewNow()
    for (const work of this.work.values()) work.driveOnline()
  }

  async stop(): Promise<void> {
    this.#ending.abort()
    if (this.#timer !== null) clearTimeout(this.#timer)
    await this.#looking
    await Promise.all(
      [...this.#parts].map(async ([database, part]) => {
        await part.begun
        try {
          await part.work?.stop()
          if (part.work !== null && part.storage.metadata.health().state === 'ok') await part.lease.stop()
        } catch (error) {
          this.#options.logger.warn(
            { err: error, database },
            'a database was left without a goodbye: the lease of this node there ends by itself',
          )
        } finally {
          part.lease.abandon()
        }
      }),
    )
  }

  #lookLater(): void {
    if (this.#ending.signal.aborted) return
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#timer = setTimeout(() => void this.look(), MEASURE_MS)
  }

  async #look(): Promise<void> {
    if (!this.#started || this.#ending.signal.aborted) return
    const { storage, region } = this.#options
    const listed = await storage.directory.databases(region)
    for (const { link } of listed) if (link !== null && !this.#parts.has(link.number)) this.#begin(link)
    await Promise.all(listed.map((one) => this.#measure(one)))
    if (listed.length > 0) this.#lookLater()
  }

  #begin(link: DatabaseLink): void {
    const options = this.#options
    const { signal } = this.#ending
    const { number } = link
    const logger = loggerOf(options.logger, number)
    const storage = options.storage.of({ database: link })
    const registered = new Map<DriveId, string>()
    const lease = options.lease(
      number,
      storage,
      async () => {
        await this.#registerDrives(storage.metadata, registered)
        return options.report()
      },
      logger,
    )
    const part: Part = { storage, begun: Promise.resolve(), lease, work: null }
    this.#parts.set(number, part)
    const connection = connectionOf(options.storage.keys, options.region, link)
    const begin = async (): Promise<void> => {
      const { pending } = await schemaState(connection, MIGRATIONS.regional)
      if (pending.length > 0) throw new SchemaError(`it lacks ${pending.join(', ')}: run \`anvil admin migrate\``)
      await checkDatabase(connection, 'regional', logger)
      await storage.metadata.database.claim(options.deploymentId, options.region, number)
      await lease.start()
    }
    // Run `begin` in the background, and retry it after any error until the node stops. So a database that is down does
    // not delay the buckets in other databases.
    part.begun = whileAway({ what: describe(connection), isAway: () => !signal.aborted, logger, signal }, begin).then(
      () => {
        part.work = options.work(number, storage, lease, logger)
        part.work.start()
        logger.info({}, 'this node uses it')
        void this.look()
      },
      (error: unknown) => {
        if (!signal.aborted) logger.error({ err: error }, 'this node cannot use it')
      },
    )
  }

  /**
   * Registers this node's new drives in one database. It runs before each lease renewal. A drive must be registered in
   * a database before it can store that database's objects.
   */
  async #registerDrives(metadata: ObjectMetadata, registered: Map<DriveId, string>): Promise<void> {
    for (const { driveId, path, totalBytes, fileSystem, kind, state } of this.#options.drives.all) {
      if (driveId === null || state === 'offline' || registered.get(driveId) === `${kind} ${path}`) continue
      await metadata.drives.register({ driveId, nodeId: this.#options.nodeId, path, totalBytes, fileSystem, kind })
      registered.set(driveId, `${kind} ${path}`)
    }
  }

  /**
   * Measures the size of a regional database, and saves it in the global database. A lease ensures that only one node
   * at a time does this.
   *
   * The first measurement also opens a database for new buckets, because they go only to databases with a known size.
   * So the first measurement waits until all running nodes use the database.
   */
  async #measure({ number, bytes }: ListedDatabase): Promise<void> {
    const { storage, region, processId, logger } = this.#options
    const metadata = storage.databases.get(number)?.metadata
    if (
      metadata === undefined ||
      metadata.health().state === 'away' ||
      (number > 0 && this.#parts.get(number)?.work === null)
    )
      return
    try {
      if (
        bytes === null
          ? !(await isUsedByAll(storage.metadata, metadata))
          : !(await metadata.leases.take('size of the database', processId, 2 * MEASURE_MS))
      )
        return
      await storage.directory.noteDatabaseSize(region, number, await metadata.database.bytes())
    } catch (error) {
      logger.debug({ err: error, database: number }, 'the size of a database was not noted, trying again')
    }
  }
}

async function isUsedByAll(first: ObjectMetadata, other: ObjectMetadata): Promise<boolean> {
  const [running, there] = await Promise.all(
    [first, other].map(async ({ nodes }) =>
      (await nodes.list()).filter(({ lease }) => lease === 'held').map(({ nodeId }) => nodeId),
    ),
  )
  return running!.every((nodeId) => there!.includes(nodeId))
}
