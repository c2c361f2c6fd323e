/**
 * A base backup of a Postgres server: all of its files as a tar stream, made while the server runs. These files and
 * the WAL since the start of the backup restore the database.
 * https://www.postgresql.org/docs/18/protocol-replication.html (BASE_BACKUP)
 */
import { Readable } from 'node:stream'
import type { ClientConfig, Connection } from 'pg'
import type { WalPlace } from '../../../shared/native/wal.ts'
import { DatabaseClient } from '../../postgres/client.ts'

export interface BaseBackup {
  /** The position in the write-ahead log (WAL) from which a restore of this backup must replay. */
  start: WalPlace
  tar: AsyncIterable<Buffer>
  /** The position up to which a restore must at least replay the WAL. It resolves after `tar` has been read. */
  end: Promise<WalPlace>
}

/** The speed limit for reading the database during a backup, so that the disk stays fast enough for requests. */
export const MAX_RATE_KBPS = 200 * 1024

/** First byte of a message that carries a part of the tar file. */
const TAR_DATA = 0x64

/**
 * Starts a base backup, and passes it to `work`.
 * @param maxRateKbps limits how fast the backup reads, so that it does not slow down requests
 * @param isDiscarded whether the server only verifies the checksum of each page, and sends no file
 * @throws the errors of `work` and of the server
 */
export async function withBaseBackup<T>(
  config: ClientConfig,
  maxRateKbps: number,
  work: (backup: BaseBackup) => Promise<T>,
  { isDiscarded = false } = {},
): Promise<T> {
  const client = new DatabaseClient({ ...config, replication: 'true' } as ClientConfig)
  await client.connect()
  try {
    const target = isDiscarded ? 'blackhole' : 'client'
    const query = client.query(
      new BaseBackupQuery(
        `BASE_BACKUP (LABEL 'anvil', CHECKPOINT 'fast', WAL false, WAIT false, MANIFEST 'no', ` +
          `TARGET '${target}', MAX_RATE ${maxRateKbps})`,
      ),
    )
    return await work({ start: await query.start, tar: query.tar, end: query.end })
  } finally {
    await client.end()
  }
}

/**
 * The BASE_BACKUP command as a custom query (`Submittable`) for `pg`, which calls the `handle…` methods for each
 * message.
 */
class BaseBackupQuery {
  readonly start: Promise<WalPlace>
  readonly end: Promise<WalPlace>
  readonly tar: Readable
  readonly #text: string
  /**
   * The rows of the response. The first has the backup's start position, the last its end. The others describe
   * tablespaces.
   */
  readonly #rows: (string | null)[][] = []
  #begun!: (start: WalPlace) => void
  #ended!: (end: WalPlace) => void
  #fail!: (error: Error) => void
  #connection: Connection | null = null

  constructor(text: string) {
    this.#text = text
    this.tar = new Readable({ read: () => this.#connection?.stream.resume() })
    this.start = new Promise((resolve, reject) => {
      this.#begun = resolve
      this.#fail = reject
    })
    this.end = new Promise((resolve, reject) => {
      this.#ended = resolve
      this.tar.once('error', reject)
    })
    this.end.catch(() => {}) // the stream reports the same error
    this.tar.on('error', () => {}) // `start` reports the error if nobody reads the stream yet
  }

  submit(connection: Connection): void {
    this.#connection = connection
    connection.query(this.#text)
  }

  handleRowDescription(): void {}
  handleDataRow({ fields }: { fields: (string | null)[] }): void {
    this.#rows.push(fields)
    if (this.#rows.length === 1) this.#begun(placeOf(fields))
  }

  handleCopyData({ chunk }: { chunk: Buffer }): void {
    // Copy the bytes, because the parser reuses its buffer.
    if (chunk[0] === TAR_DATA && !this.tar.push(Buffer.from(chunk.subarray(1)))) this.#connection!.stream.pause()
  }

  handleCommandComplete(): void {}
  handleEmptyQuery(): void {}
  handlePortalSuspended(): void {}
  handleError(error: Error): void {
    this.#fail(error)
    this.tar.destroy(error)
  }

  handleReadyForQuery(): void {
    this.#ended(placeOf(this.#rows.at(-1)!))
    this.tar.push(null)
  }
}

/** Parses a WAL position such as `16/B374D848`, and its timeline. */
function placeOf([position, timeline]: (string | null)[]): WalPlace {
  const [high, low] = position!.split('/').map((word) => Number.parseInt(word, 16))
  return { timeline: Number(timeline), position: high! * 2 ** 32 + low! }
}
