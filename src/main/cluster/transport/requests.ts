/**
 * Sends and answers requests between authenticated peers. Each request uses its own stream, with two messages: the
 * request and the answer.
 */
import type { Connection, Stream } from '@libp2p/interface'
import { frameChannel } from './frames.ts'
import type { RequestHandler } from './contract.ts'
import type { NodeId } from '../../../shared/ids.ts'
import { MAX_REQUEST_BYTES, REQUEST_TIMEOUT_MS } from './limits.ts'

/** The first byte of an answer is ANSWERED or FAILED. */
const ANSWERED = 0
const FAILED = 1
const MAX_MESSAGE_BYTES = MAX_REQUEST_BYTES + 1
const MAX_FAILURE_CHARACTERS = 300

export const requestProtocol = (name: string): string => `/anvil/${name}/1`

/** Sends a request, and returns the answer. @throws Error if the peer fails or disconnects, or the signal aborts */
export async function sendRequest(
  connection: Connection,
  name: string,
  body: Uint8Array,
  signal: AbortSignal,
): Promise<Uint8Array> {
  if (body.length > MAX_REQUEST_BYTES)
    throw new RangeError(`a request of ${body.length} bytes, at most ${MAX_REQUEST_BYTES} are allowed`)
  const stream = await connection.newStream(requestProtocol(name), { signal })
  const channel = frameChannel(stream, MAX_MESSAGE_BYTES)
  try {
    channel.send(body)
    const answer = await channel.receive(signal)
    if (answer === null || answer.length === 0) throw new Error(`${name}: the peer ended without an answer`)
    if (answer[0] !== ANSWERED) throw new Error(`${name}: the peer failed: ${printable(answer.subarray(1))}`)
    await channel.end()
    return answer.subarray(1)
  } catch (error) {
    channel.abort(error as Error)
    throw error
  }
}

export interface AnsweredRequest {
  receivedBytes: number
  sentBytes: number
  /** The error that the handler threw, or null if the handler succeeded. */
  failure: unknown
}

/** Answers one request. @throws the stream's error if the peer disconnects in the middle */
export async function answerRequest(
  stream: Stream,
  from: NodeId,
  handler: RequestHandler,
  maxBytes = MAX_MESSAGE_BYTES,
): Promise<AnsweredRequest> {
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS)
  const channel = frameChannel(stream, maxBytes)
  const body = await channel.receive(signal)
  if (body === null) throw new Error('the peer ended without a request')
  let answer: Uint8Array
  let failure: unknown = null
  try {
    const result = await handler(from, body)
    if (result.length > MAX_REQUEST_BYTES) throw new RangeError(`an answer of ${result.length} bytes`)
    answer = Buffer.concat([Buffer.of(ANSWERED), result])
  } catch (error) {
    failure = error
    answer = Buffer.concat([
      Buffer.of(FAILED),
      Buffer.from(error instanceof Error ? error.message : String(error)),
    ]).subarray(0, MAX_FAILURE_CHARACTERS)
  }
  channel.send(answer)
  await channel.end()
  return { receivedBytes: body.length, sentBytes: answer.length, failure }
}

/** Makes text from a peer safe for a log line: replaces unprintable characters and limits the length. */
const printable = (bytes: Uint8Array): string =>
  Buffer.from(bytes)
    .toString('utf8')
    .replaceAll(/[^\x20-\x7e]/g, '?')
    .slice(0, MAX_FAILURE_CHARACTERS)
