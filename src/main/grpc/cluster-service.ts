/** ClusterService: the status of the cluster, once or as a stream, its events and its trace. It is for administrators. */
import { type ServerWritableStream, status as code } from '@grpc/grpc-js'
import type { Logger } from '../../shared/logger.ts'
import type { TraceBatch, TraceRequest } from '../../shared/trace/lines.ts'
import type { MetadataPart } from '../metadata/contract.ts'
import { type Authority, authorize } from './caller.ts'
import { RpcError, toServiceError } from './errors.ts'
import { nextEvents } from './event-pages.ts'
import type { ClusterServiceHandlers } from './generated/anvil/v1/ClusterService.ts'
import type { ClusterStatus } from './generated/anvil/v1/ClusterStatus.ts'
import type { MayStopResponse } from './generated/anvil/v1/MayStopResponse.ts'
import { expired, type VerifiedToken } from './tokens.ts'
import { unary } from './unary.ts'

/** Builds the status of the cluster. It may query the database. */
export type StatusSource = () => Promise<ClusterStatus>

export interface ClusterServiceOptions extends Authority {
  status: StatusSource
  /** Answers whether the node with this name or id may be stopped. '' means the node that answers. */
  mayStop(node: string): Promise<MayStopResponse>
  /** Whether an operator has removed this node from the region. It also answers while the database is away. */
  isRemoved: (nodeId: string) => Promise<boolean>
  metadata: MetadataPart<{ journal: 'list' }>
  /** The questions that go to all nodes. */
  inquiries: { takeTrace: (request: TraceRequest) => Promise<TraceBatch>; report: () => Promise<object> }
  logger: Logger
  /** How often WatchStatus checks the status for changes. @default 1000 */
  everyMs?: number
}

const MAX_READER_ID = 100
const NO_FILTER = { bucket: '', user: '', errors: false, slowerThanMs: 0 }

export function clusterService({
  status,
  mayStop,
  isRemoved,
  metadata,
  inquiries,
  logger,
  everyMs = 1000,
  ...authority
}: ClusterServiceOptions): ClusterServiceHandlers {
  const requireMember = async ({ node }: VerifiedToken): Promise<void> => {
    if (node !== undefined && (await isRemoved(node)))
      throw new RpcError(code.PERMISSION_DENIED, 'this host was removed from the cluster')
  }
  const admit = async (call: Parameters<typeof authorize>[0]): Promise<void> =>
    requireMember(await authorize(call, authority))
  return {
    GetStatus: unary(logger, async (call) => {
      await admit(call)
      return status()
    }),
    MayStop: unary(logger, async (call) => {
      await admit(call)
      return mayStop(call.request.node)
    }),
    ListEvents: unary(logger, async (call) => {
      await admit(call)
      return { events: await nextEvents(metadata, call.request) }
    }),
    TakeTrace: unary(logger, async (call) => {
      await admit(call)
      const { readerId, filter } = call.request
      if (readerId === '' || readerId.length > MAX_READER_ID)
        throw new RpcError(code.INVALID_ARGUMENT, `reader_id must have 1 to ${MAX_READER_ID} characters`)
      return inquiries.takeTrace({ readerId, filter: filter ?? NO_FILTER })
    }),
    GetReport: unary(logger, async (call) => {
      await admit(call)
      return { json: JSON.stringify(await inquiries.report()) }
    }),
    // Report an error with `emit`, which sends it to the client as the gRPC status. Destroying the stream would send no
    // status.
    WatchStatus(call) {
      const statusFor = (caller: VerifiedToken): Promise<ClusterStatus> => requireMember(caller).then(status)
      watch(call, statusFor, authority, everyMs).catch((error: unknown) =>
        call.emit('error', toServiceError(error, logger)),
      )
    },
  }
}

/**
 * Sends the cluster status to the client whenever it changes. Ends when the client cancels, or when its token expires
 * (UNAUTHENTICATED). Statuses are not queued for a slow client: when it reads again, it gets only the newest one.
 */
async function watch(
  call: ServerWritableStream<unknown, ClusterStatus>,
  statusFor: (caller: VerifiedToken) => Promise<ClusterStatus>,
  authority: Authority,
  everyMs: number,
): Promise<void> {
  const caller = await authorize(call, authority)
  const leftMs = (): number => caller.expiresMs - Date.now()
  let last = ''
  while (!call.cancelled && !call.destroyed) {
    const now = await statusFor(caller)
    if (leftMs() <= 0) throw expired()
    const text = JSON.stringify(now)
    if (text !== last && !call.cancelled) {
      last = text
      if (!call.write(now)) await drained(call, leftMs)
    }
    await pause(call, Math.min(everyMs, leftMs()))
  }
  call.end()
}

const ENDED = ['cancelled', 'close', 'error'] as const

/** The longest delay of `setTimeout`. With a longer one, it fires at once. */
const MAX_TIMER_MS = 2 ** 31 - 1

/** Waits until the client has read what was sent. @throws TokenError if the token expires first */
async function drained(call: ServerWritableStream<unknown, ClusterStatus>, leftMs: () => number): Promise<void> {
  let isDrained = false
  const onDrain = (): void => void (isDrained = true)
  call.once('drain', onDrain)
  while (!isDrained && !call.cancelled && !call.destroyed) {
    if (leftMs() <= 0) throw expired()
    await untilEventOrEnd(call, (done) => {
      const timer = setTimeout(done, Math.min(leftMs(), MAX_TIMER_MS))
      call.once('drain', done)
      return () => {
        clearTimeout(timer)
        call.off('drain', done)
      }
    })
  }
  call.off('drain', onDrain)
}

function pause(call: ServerWritableStream<unknown, ClusterStatus>, ms: number): Promise<void> {
  return untilEventOrEnd(call, (done) => {
    const timer = setTimeout(done, ms)
    return () => clearTimeout(timer)
  })
}

/**
 * Waits for an event, or until the gRPC call ends.
 * @param start subscribes to the event, and calls `done` when it occurs. It returns a function that unsubscribes.
 */
function untilEventOrEnd(
  call: ServerWritableStream<unknown, ClusterStatus>,
  start: (done: () => void) => () => void,
): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      stop()
      for (const event of ENDED) call.off(event, done)
      resolve()
    }
    for (const event of ENDED) call.once(event, done)
    const stop = start(done)
  })
}
