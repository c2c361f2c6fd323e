/** A gRPC client for commands. Each call gets its own administrator token, signed with JWT_SECRET. */
import { hostname, networkInterfaces } from 'node:os'
import { ChannelCredentials, credentials, Metadata, type ServiceError, status as code } from '@grpc/grpc-js'
import { isLoopback } from '../../../shared/loopback.ts'
import { tlsFailureText } from '../../../shared/tls/failures.ts'
import { readCaFile } from '../../../shared/tls/pem-files.ts'
import { AdminError } from '../../../shared/admin-error.ts'
import type { TraceBatch, TraceRequest } from '../../../shared/trace/lines.ts'
import type { ClusterStatus__Output } from '../../grpc/generated/anvil/v1/ClusterStatus.ts'
import type { GetChallengeResponse__Output } from '../../grpc/generated/anvil/v1/GetChallengeResponse.ts'
import type { GetReportResponse__Output } from '../../grpc/generated/anvil/v1/GetReportResponse.ts'
import type { ListEventsResponse__Output } from '../../grpc/generated/anvil/v1/ListEventsResponse.ts'
import type { Event__Output } from '../../grpc/generated/anvil/v1/Event.ts'
import type { MayStopResponse__Output } from '../../grpc/generated/anvil/v1/MayStopResponse.ts'
import { AuthService, ClusterService } from '../../grpc/services.ts'
import { ADMIN_TOKEN_SECONDS, mintToken } from '../../grpc/tokens.ts'

export interface ClusterClient {
  /** Returns the state of the cluster. @throws AdminError with a message for the user */
  status(timeoutMs: number): Promise<ClusterStatus__Output>
  /** @param node a name or an id, or '' for the node that answers. @throws AdminError */
  mayStop(node: string, timeoutMs: number): Promise<MayStopResponse__Output>
  /** Returns the next page of events after `afterId`. It is empty if there are no more. @throws AdminError */
  events(wanted: { youngerThanMs: number; afterId: number }, timeoutMs: number): Promise<Event__Output[]>
  /**
   * Yields the state of the cluster after each change. When the stream's authentication token expires, it reconnects
   * with a new token.
   * @throws AdminError if the node stops answering
   */
  watch(): AsyncIterable<ClusterStatus__Output>
  /** @throws AdminError */
  takeTrace(request: TraceRequest, timeoutMs: number): Promise<TraceBatch>
  /** @throws AdminError */
  report(timeoutMs: number): Promise<unknown>
  close(): void
}

export interface ClusterClientOptions {
  url: string
  jwtSecret: string
  caFile?: string | undefined
  /** The node of this host, or '' if it has none. A removed node's commands are refused. @default '' */
  nodeId?: string
  /** How long a token is valid. @default ADMIN_TOKEN_SECONDS */
  tokenSeconds?: number
}

/**
 * Before `watch` opens its stream, it fetches a challenge (a single-use random text for its token) from the node. This
 * is the timeout of that request. The stream itself has no timeout.
 */
const CHALLENGE_TIMEOUT_MS = 10_000

export function clusterClient({
  url,
  jwtSecret,
  caFile,
  nodeId = '',
  tokenSeconds = ADMIN_TOKEN_SECONDS,
}: ClusterClientOptions): ClusterClient {
  const { target, secure } = parseTarget(url)
  const ca = caFile === undefined ? null : Buffer.from(readCaFile(caFile))
  const channelCredentials = secure ? credentials.createSsl(ca) : ChannelCredentials.createInsecure()
  const client = new ClusterService(target, channelCredentials, {
    'grpc.enable_http_proxy': isThisHost(target) ? 0 : 1,
    // A report grows with the number of nodes.
    'grpc.max_receive_message_length': -1,
  })
  // Make the two gRPC clients share one connection. Each token contains a random challenge from AuthService, and only
  // the node that issued the challenge accepts the token. So both clients must reach the same node.
  const auth = new AuthService(target, channelCredentials, { channelOverride: client.getChannel() })
  const answered = <T>(call: (done: (error: ServiceError | null, answer?: T) => void) => void): Promise<T> =>
    new Promise((resolve, reject) => {
      call((error, answer) => {
        if (error !== null) reject(failure(error, url))
        else resolve(answer!)
      })
    })
  const challenge = async (timeoutMs: number): Promise<string> =>
    (
      await answered<GetChallengeResponse__Output>((done) =>
        auth.getChallenge({}, { deadline: Date.now() + timeoutMs }, done),
      )
    ).challenge
  const tokenFor = async ({ path }: { path: string }, timeoutMs: number): Promise<Metadata> => {
    const call = { path, challenge: await challenge(timeoutMs) }
    const metadata = new Metadata()
    const claims = { role: 'admin', subject: `anvil@${hostname()}`, node: nodeId || undefined, call } as const
    metadata.set('authorization', `Bearer ${await mintToken(jwtSecret, claims, tokenSeconds)}`)
    return metadata
  }
  return {
    async status(timeoutMs) {
      const metadata = await tokenFor(ClusterService.service.GetStatus, timeoutMs)
      return answered((done) => client.getStatus({}, metadata, { deadline: Date.now() + timeoutMs }, done))
    },
    async mayStop(node, timeoutMs) {
      const metadata = await tokenFor(ClusterService.service.MayStop, timeoutMs)
      return answered((done) => client.mayStop({ node }, metadata, { deadline: Date.now() + timeoutMs }, done))
    },
    async events(wanted, timeoutMs) {
      const metadata = await tokenFor(ClusterService.service.ListEvents, timeoutMs)
      return (
        await answered<ListEventsResponse__Output>((done) =>
          client.listEvents(wanted, metadata, { deadline: Date.now() + timeoutMs }, done),
        )
      ).events
    },
    async takeTrace(request, timeoutMs) {
      const metadata = await tokenFor(ClusterService.service.TakeTrace, timeoutMs)
      return answered((done) => client.takeTrace(request, metadata, { deadline: Date.now() + timeoutMs }, done))
    },
    async report(timeoutMs) {
      const metadata = await tokenFor(ClusterService.service.GetReport, timeoutMs)
      const { json } = await answered<GetReportResponse__Output>((done) =>
        client.getReport({}, metadata, { deadline: Date.now() + timeoutMs }, done),
      )
      return JSON.parse(json) as unknown
    },
    async *watch() {
      let last = ''
      for (let isOver = false; !isOver;) {
        isOver = true
        let isAnswered = false
        const call = client.watchStatus({}, await tokenFor(ClusterService.service.WatchStatus, CHALLENGE_TIMEOUT_MS))
        try {
          for await (const answer of call) {
            isAnswered = true
            const text = JSON.stringify(answer)
            // After a reconnect, the new stream starts with the current status. Skip it if it has not changed.
            if (text !== last) yield answer as ClusterStatus__Output
            last = text
          }
        } catch (error) {
          // If the stream has already delivered data, UNAUTHENTICATED only means that the token has expired. In that
          // case, reconnect with a new token.
          if (!isAnswered || (error as ServiceError).code !== code.UNAUTHENTICATED)
            throw failure(error as ServiceError, url)
          isOver = false
        } finally {
          call.cancel()
        }
      }
    },
    close: () => client.close(),
  }
}

function parseTarget(url: string): { target: string; secure: boolean } {
  const parsed = URL.parse(url.includes('://') ? url : `http://${url}`)
  if (parsed === null || (parsed.protocol !== 'http:' && parsed.protocol !== 'https:'))
    throw new AdminError(`--host is ${url}, must be a URL like http://host:50051`)
  const secure = parsed.protocol === 'https:'
  return { target: `${parsed.hostname}:${parsed.port === '' ? (secure ? 443 : 80) : parsed.port}`, secure }
}

/** Whether `host:port` names this host. A proxy from `http_proxy` could not reach its loopback address. */
function isThisHost(target: string): boolean {
  const host = target.replace(/^\[|\]?:\d+$/g, '')
  return (
    host === 'localhost' ||
    isLoopback(host) ||
    Object.values(networkInterfaces())
      .flat()
      .some((one) => one?.address === host)
  )
}

function failure(error: ServiceError, url: string): AdminError {
  const ofTls = error.code === code.UNAVAILABLE ? tlsFailureText(error.details, url) : null
  if (ofTls !== null) return new AdminError(ofTls)
  const why =
    error.code === code.UNAUTHENTICATED
      ? `${error.details} (is JWT_SECRET the same as on the node?)`
      : error.details || error.message
  return new AdminError(`the node at ${url} did not answer: ${why}`)
}
