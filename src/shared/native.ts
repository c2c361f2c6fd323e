/**
 * The interface of the addon (native/addon). The addon keeps the bytes of bodies and drives. JavaScript gets handles,
 * small records and errors. A handle is valid on all threads of the process. Ids are hex strings (see ids.ts), sizes
 * are numbers.
 *
 * The message of an error is `[Kind] text`, with one of `NativeErrorKind`. `nativeError` turns it into an
 * AnvilError. Every function may throw, and every promise may reject.
 */
import type { ChecksumAlgorithm, CrcAlgorithm } from './s3/checksums.ts'
import type {
  CompactStep,
  Damage,
  DriveInfo,
  DriveOpen,
  DriveProbe,
  DriveStats,
  ScrubStep,
  ShardName,
  ShardPage,
} from './native/drives.ts'
import type { NativePlane } from './native/plane.ts'
import type { NativeConsensus } from './native/consensus.ts'
import type { NativeWal } from './native/wal.ts'

export type * from './native/drives.ts'
export { nativeError, nativeErrorKind, type NativeErrorKind } from './native/errors.ts'

/** A handle is a positive integer that is never used again in this process. */
export type UploadHandle = number
export type ReadHandle = number

export interface NativeInit {
  /** Memory limit for the stripe buffers of all uploads and reads together. Bytes. */
  memoryLimitBytes: number
  /** Which log lines the addon emits: error, warn, info, debug or trace, or any filter in the syntax of RUST_LOG. */
  logFilter: string
  /** How many threads the addon's async runtime has. They serve reads, and transfer shards between nodes. */
  runtimeThreads: number
}

/** One line of the addon's log. */
export interface NativeLogLine {
  level: 'error' | 'warn' | 'info' | 'debug' | 'trace'
  target: string
  message: string
  /** The id of the client request that caused the line. That request may have arrived at another node. */
  requestId?: string
}

// --------------------------------------------------------------------------------------------------- placement groups

/** Tells the addon the code and drives of a placement group. A definition with a higher generation replaces it. */
export interface PgDefinition {
  pgId: number
  /**
   * The version of the group's list of drives, as a 52-bit number. The upper 20 bits are the database's timeline, which
   * grows with a restore or failover. The lower 32 bits count the changes of the group.
   */
  generation: number
  k: number
  m: number
  /** The drive of each shard index, k + m in total. */
  members: string[]
}

// ------------------------------------------------------------------------------------------------------------- uploads

export interface AwsChunked {
  /** Whether chunks carry signatures (STREAMING-AWS4-HMAC-SHA256-…). */
  signed: boolean
  /** Whether a trailer section follows (…-TRAILER). */
  trailer: boolean
  /** Lower-case names from x-amz-trailer. */
  trailerNames: string[]
  /** The signature of the request, 64 hex digits. '' if the chunks are not signed. */
  seedSignature: string
  /** 32 bytes. Empty if the chunks are not signed. */
  signingKey: Uint8Array
  /** `amzDate` is the request's time as `YYYYMMDDTHHMMSSZ`. `scope` is `date/region/service/aws4_request`. */
  amzDate: string
  scope: string
}

export interface UploadOpen {
  bucketId: number
  blobId: string
  /** The placement group to write to. Register it with `setPg` first. Pass 0 if the body surely fits `inlineBytes`. */
  pgId: number
  /** The length of the decoded body, or -1 if unknown. A body of another length fails with IncompleteBody. */
  contentLength: number
  /** A longer body causes an EntityTooLarge error. */
  maxBytes: number
  /** How to decode a body in the aws-chunked encoding. null for a plain body. */
  awsChunked: AwsChunked | null
  /** A body of up to this size is returned in `UploadResult.inline`, and not written to drives. 0 turns that off. */
  inlineBytes: number
  /** Compute the MD5 (32 hex digits in the result). */
  md5: boolean
  /** Compute a fast 128-bit digest, for ETags that need not be an MD5 (ANVIL_ETAG=fast, SSE-C). */
  fastDigest: boolean
  /** Compute SHA-256 of the decoded payload. */
  sha256: boolean
  checksums: ChecksumAlgorithm[]
  /**
   * The digests that the body must have, or '' for no check. A mismatch aborts the upload. MD5 and SHA-256 are in hex,
   * and the checksum is in base64.
   */
  expectMd5: string
  expectSha256: string
  expectChecksum: string
  expectChecksumAlgorithm: ChecksumAlgorithm | ''
  /** Lower-case name of the trailer with the expected checksum, '' if there is none. */
  checksumTrailer: string
  /** 32-byte key for AES-256-GCM. Empty: the body is not encrypted. */
  dataKey: Uint8Array
  /**
   * The id of the client's request, for the logs of this node and of the nodes that store shards. It has 1 to 64
   * visible ASCII characters. If the request is traced, a space and `TRACE-SPAN` follow: the id of the trace, and the
   * id of the parent span for the addon's work.
   */
  requestId?: string
}

/** Results of `uploadWrite`: continue, or pause until `uploadDrained` resolves. */
export const UPLOAD_CONTINUE = 0
export const UPLOAD_PAUSE = 1

export interface UploadResult {
  /** Length of the decoded body. */
  size: number
  /** How many plaintext bytes each stripe holds. Store it, because reads need it. 0 if the body is inline. */
  stripeBytes: number
  md5: string
  fastDigest: string
  sha256: string
  /** The checksums in base64, in the order of `UploadOpen.checksums`. */
  checksums: string[]
  /** Trailer names (lower case) and values, alternating. */
  trailers: string[]
  /** The body if it fits `inlineBytes`, encrypted if there is a data key. Otherwise null. */
  inline: Buffer | null
  /** The indexes of the shards that were not stored durably. The caller must queue them for repair. */
  missing: number[]
  /**
   * True if enough shards are durable to read the blob (k), but too few to confirm the upload to the client. The caller
   * must first re-encode the blob into another group (rule `write-quorum`).
   */
  belowQuorum: boolean
}

// --------------------------------------------------------------------------------------------------------------- reads

/** Where a blob lies and how to decode it. */
export interface BlobSource {
  bucketId: number
  blobId: string
  pgId: number
  /** Plaintext length of the blob. */
  size: number
  stripeBytes: number
  /**
   * Whether the blob is encrypted, so that its stripes contain authentication tags. Rebuilding and re-encoding need
   * this to compute sizes, but they need no key.
   */
  encrypted: boolean
  /** 32-byte key. Empty if the blob is not encrypted, and for rebuilding and re-encoding. */
  dataKey: Uint8Array
  /** The id of the client's request, in the format of `UploadOpen.requestId`. */
  requestId?: string
}

export interface ReadOpen extends BlobSource {
  offset: number
  length: number
  /**
   * Set this if the read belongs to a request that has already begun, and so should not be refused. If memory is short,
   * `openRead` then does not throw SlowDown, and `readReady` waits for memory instead.
   */
  admitted?: boolean
}

/** A tracing span that has just ended. */
export interface EndedSpan {
  /** The trace id has 32 lower-case hex digits, and the span id has 16. */
  traceId: string
  spanId: string
  /** '' if the span has no parent. */
  parentId: string
  name: string
  /** SpanKind of @opentelemetry/api. */
  kind: number
  /** The duration of the span, in milliseconds. */
  tookMs: number
  /** The error with which the span ended, or '' if it succeeded. */
  error: string
  /** The span's attributes, as the text of a JSON object. */
  attributes: string
}

export interface NativeSpan extends EndedSpan {
  /** Milliseconds since 1970. */
  startMs: number
}

export interface EngineStats {
  memoryUsedBytes: number
  memoryLimitBytes: number
  memoryPeakBytes: number
  uploads: number
  reads: number
  jobsQueued: number
  jobsRun: number
  /**
   * `hashedBytes` counts the bytes that were hashed. `hashLanes` is the average number of streams that were hashed
   * together with SIMD instructions.
   */
  hashedBytes: number
  hashLanes: number
  degradedReads: number
  /** How long rebuilding and re-encoding have paused because clients were active. Concurrent pauses are added up. */
  restedMs: number
}

export interface Native extends NativePlane, NativeWal, NativeConsensus {
  /** Must be called once per process, before all other functions. */
  init(options: NativeInit): void
  /** Sends log lines of the addon to `listener`, on the calling thread. */
  setLogger(listener: (line: NativeLogLine) => void): void
  /**
   * Sets the function through which the addon asks for worker threads. `listener(n)` is called on this thread, and must
   * start n more `runJobs` tasks in the worker pool. `setWorkerCount` limits how many run at a time.
   * Without a listener, or when its thread has ended, jobs run on the engine's own threads.
   */
  setJobListener(listener: (tasks: number) => void): void
  setWorkerCount(workers: number): void
  /**
   * Called in a piscina worker. Hashes, encodes and decodes until no job is left or `budgetMs` is over. Returns the
   * number of jobs done.
   */
  runJobs(budgetMs: number): number
  setDamageListener(listener: (damage: Damage) => void): void
  stats(): EngineStats
  /**
   * Call this for each client request, so that repair and other background writes slow down while clients are active.
   * The addon itself notices only the requests that read or write shards, including those from other nodes.
   */
  clientAsked(): void
  /**
   * Reserves part of the addon's memory limit for request bodies that JavaScript holds. Returns false, and reserves
   * nothing, if the bytes do not fit. Release them with `giveMemory`.
   */
  takeMemory(bytes: number): boolean
  giveMemory(bytes: number): void
  /**
   * Returns the fraction of the memory limit that is in use. It is cheap enough to call for every chunk. The value may
   * exceed 1, because data that has already arrived must be stored.
   */
  memoryPressure(): number
  /** Adds a span of a traced request. */
  addSpan(span: EndedSpan): void
  /**
   * Removes up to `most` of the oldest finished tracing spans from the addon's buffer, and returns them. `dropped`
   * counts the spans that were lost since the last call because the buffer was full. The addon starts to record its own
   * spans only after the first call.
   */
  takeSpans(most: number): { spans: NativeSpan[]; dropped: number }
  /** Limits the unsent bytes that the kernel buffers for each client of a TCP port. Applies to new connections. */
  limitUnsent(port: number, bytes: number): void
  /**
   * Corrects faults of uWebSockets.js, which must be loaded: it then obeys a pause (rule `exact-pause`), and takes
   * HTTP/1.0 and full URLs. Calling it again does no harm.
   */
  correctUws(): void
  /**
   * Lets the kernel join what uWebSockets.js sends on this thread into full TCP segments. Call `endSends` before the
   * event loop goes on. It sends the rest.
   */
  beginSends(): void
  endSends(): void
  /**
   * Makes `HttpRequest.forEach` of uWebSockets.js keep the bytes above 0x7f at the ends of header values. Call nothing
   * but `forEach` on uWebSockets.js until `endHeaders`.
   */
  beginHeaders(): void
  /** Returns the faults of the headers since `beginHeaders`, as bits (`HEADER_FAULTS` in request-head.ts). */
  endHeaders(): number
  /** Returns the names of the CPU-specific routines that the addon has chosen, for the log and the benchmark. */
  features(): string[]

  // drives
  probeDrive(path: string): Promise<DriveProbe>
  createDrive(path: string, deploymentId: string, driveId: string): Promise<void>
  openDrive(options: DriveOpen): Promise<DriveInfo>
  closeDrive(driveId: string): Promise<void>
  driveStats(): DriveStats[]
  /**
   * Reads a "mark": a small named value that is stored durably on a drive. Returns null if it is not set. For example,
   * a mark holds the identity of the database that the drive last saw (rule `lesser-database`).
   */
  driveMark(driveId: string, name: string): string | null
  setDriveMark(driveId: string, name: string, value: string): Promise<void>
  /**
   * Lists a page of a drive's shards in key order. Includes complete ("sealed") shards that were completed before
   * `beforeMs`, and incomplete shards that were started before that time.
   */
  listShards(driveId: string, cursor: string | null, limit: number, beforeMs: number): Promise<ShardPage>
  /**
   * Durably removes shards from a drive of this node or of a peer. A missing shard is no error. `generations` has, for
   * each shard, the version of its placement group that the caller has read. If the drive knows a higher one, the call
   * fails with StaleGeneration.
   */
  deleteShards(driveId: string, shards: ShardName[], generations: number[]): Promise<void>
  /**
   * For each shard: whether the drive holds it completely. The drive may belong to this node or to a peer. The check
   * uses the drive's index and file sizes, and does not read the data.
   */
  hasShards(driveId: string, shards: ShardName[]): Promise<boolean[]>
  scrub(driveId: string, cursor: string | null, maxBytes: number): Promise<ScrubStep>
  compact(driveId: string, maxBytes: number): Promise<CompactStep>
  setPg(definition: PgDefinition): void
  forgetPg(pgId: number): void

  // uploads
  /**
   * Starts an upload, and reserves memory for its first stripe. Throws SlowDown if no memory is free.
   * For an unknown placement group, it throws Moved: look the group's row up, call `setPg`, and try again.
   */
  openUpload(options: UploadOpen): UploadHandle
  /**
   * Adds a chunk of the body to the upload, by copying it. Returns UPLOAD_CONTINUE or UPLOAD_PAUSE.
   * After this or `uploadDrained` has thrown, the handle stays until `uploadAbort`.
   */
  uploadWrite(handle: UploadHandle, chunk: Uint8Array): number
  /** Resolves when the upload accepts more bytes. Rejects if it has failed. */
  uploadDrained(handle: UploadHandle): Promise<void>
  /**
   * Ends the body. Resolves when each reachable drive of the group has stored its shard durably (rule `write-quorum`).
   * If it fails, everything that was written is removed. In both cases, the handle is invalid afterwards.
   */
  uploadFinish(handle: UploadHandle): Promise<UploadResult>
  /**
   * Like `uploadFinish`, but synchronous, for a body that fits `inlineBytes`. Returns null if the body is larger: then
   * nothing has changed, and `uploadFinish` must be used. Otherwise the handle is invalid afterwards, also after an
   * error.
   */
  uploadFinishInline(handle: UploadHandle): UploadResult | null
  /** Aborts the upload and removes what was written. Does nothing if the upload has already ended. */
  uploadAbort(handle: UploadHandle): void
  /** Copies the bytes of a read into an upload inside the addon. Resolves at the end of the read, and closes it. */
  uploadFrom(upload: UploadHandle, read: ReadHandle): Promise<void>
  /**
   * Rebuilds shard `index` from k other shards, and writes it to its drive. It is durable when this resolves.
   * @param givesWay if true, pauses after each stripe (including the last) while clients are active
   */
  rebuildShard(blob: BlobSource, index: number, givesWay?: boolean): Promise<void>
  /**
   * Like `rebuildShard`, but writes to `driveId`, which is about to replace the drive that holds this shard index in
   * the group. The write is sent with the group's current `PgDefinition.generation`. If the old drive still answers,
   * its shard is copied, not rebuilt.
   */
  rebuildShardOn(blob: BlobSource, index: number, driveId: string, givesWay?: boolean): Promise<void>
  /**
   * Writes a blob into another placement group, with the erasure code of that group. The blob is durable there when
   * this resolves. Returns the indexes of the shards that could not be stored.
   *
   * After an error, complete shards are not removed, because another node may have written the same ones and may need
   * them. If no blob in the database refers to them, a background task (orphan collection) removes them later.
   */
  reencodeBlob(blob: BlobSource, toPgId: number, givesWay?: boolean): Promise<number[]>

  // reads
  openRead(options: ReadOpen): ReadHandle
  /**
   * Starts to fetch from the drives before the first `readReady`.
   * @returns false if memory is too short for reading ahead. Close the read then, and open it again when it is needed.
   */
  readAhead(handle: ReadHandle): boolean
  /**
   * Waits until verified bytes are ready in the addon's memory. Resolves with their number, or 0 at the end.
   * Make only one call at a time for a handle. It runs on the calling thread until it has to wait, because waking
   * another thread costs more than the rest of a small read.
   */
  readReady(handle: ReadHandle): Promise<number>
  /** Copies ready bytes into `target`, and returns how many. The addon keeps them until `readConsume` is called. */
  readCopy(handle: ReadHandle, target: Uint8Array): number
  /**
   * Lends the first ready bytes to `reader`, without copying them. The addon keeps them until `readConsume` is called.
   * `reader` must not change or transfer the buffer, and the buffer is empty once `reader` has returned.
   * @returns false, without calling `reader`, if fewer than `leastBytes` are ready in one contiguous piece
   */
  readLend(handle: ReadHandle, leastBytes: number, reader: (bytes: ArrayBuffer) => void): boolean
  /** Marks this many ready bytes as handled, so that the read moves on past them. */
  readConsume(handle: ReadHandle, bytes: number): void
  /**
   * Frees the buffers of a read, for example while its client is slow. Bytes that were ready but not consumed are
   * dropped, and the next `readReady` fetches them from the drives again.
   */
  readRelease(handle: ReadHandle): void
  /** Ends the read. Does nothing if it has ended. */
  readClose(handle: ReadHandle): void
  /** Reads a range of at most 1 MiB with one call. */
  readAll(options: ReadOpen): Promise<Buffer>

  // Functions for small data. They run synchronously, on the calling thread.
  digest(algorithm: ChecksumAlgorithm, data: Uint8Array): Buffer
  /** The CRC of two parts together, from the CRCs of each. Big-endian bytes, as S3 encodes them. */
  crcCombine(algorithm: CrcAlgorithm, first: Uint8Array, second: Uint8Array, secondLength: number): Buffer
  /**
   * Checks the SigV4 signature (64 hex digits) of a request. `head` is the part of the string to sign that comes before
   * the hash of the canonical request. The comparison takes constant time, to prevent timing attacks.
   */
  matchesRequest(signingKey: Uint8Array, head: string, canonicalRequest: string, signature: string): boolean
  /** Decrypts a small body that is stored in the database row (`UploadResult.inline`). */
  openInline(dataKey: Uint8Array, blobId: string, data: Uint8Array): Buffer
}
