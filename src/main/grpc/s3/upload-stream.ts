/** Reads the messages of PutObject and UploadPart. */
import type { ServerReadableStream } from '@grpc/grpc-js'
import { AnvilError } from '../../../shared/errors.ts'
import { ClientGone } from '../../gateway/http/exchange.ts'
import { S3Error } from '../../s3/errors.ts'
import { invalid } from './request.ts'

interface UploadMessage {
  start: { size?: number } | null
  data: Buffer
  last: boolean
}

/** Waits for the first message. `chunks` has the bytes of all messages, and throws if they are not a whole body. */
export async function readUpload<Message extends UploadMessage>(
  call: ServerReadableStream<Message, unknown>,
): Promise<{ start: NonNullable<Message['start']>; chunks: AsyncIterable<Buffer> }> {
  const next = pull(call)
  const first = await next()
  if (first?.start == null) throw invalid('the first message must have start')
  return { start: first.start, chunks: chunksOf(first, first.start.size, next) }
}

async function* chunksOf(
  first: UploadMessage,
  size: number | undefined,
  next: () => Promise<UploadMessage | null>,
): AsyncGenerator<Buffer> {
  let [bytes, isLast] = [0, false]
  for (let message: typeof first | null = first; message !== null; message = await next()) {
    if (isLast) throw new AnvilError('InvalidArgument', 'A message follows the last one.')
    if (message !== first && message.start !== null)
      throw new AnvilError('InvalidArgument', 'Only the first message may have start.')
    bytes += message.data.length
    if (size !== undefined && bytes > size)
      throw new AnvilError('InvalidArgument', `There are more than ${size} bytes.`)
    isLast = message.last
    yield message.data
  }
  // The end of the stream proves nothing. Node also reports an end if the client cancels or its connection breaks.
  if (size === undefined ? !isLast : bytes < size)
    throw new S3Error('IncompleteBody', 400, 'The stream ended before its size was reached, or without last = true.')
}

/**
 * Returns a function that reads the next message, or null at the end. By default, a stream reads 16 messages ahead. To
 * prevent that, this function turns off the stream's `_read`, and calls the original once for each message.
 */
function pull<Message>(call: ServerReadableStream<Message, unknown>): () => Promise<Message | null> {
  const ask = call._read.bind(call)
  call._read = () => {}
  let wanted: PromiseWithResolvers<Message | null> | undefined
  call.on('data', (message: Message) => wanted?.resolve(message))
  call.once('end', () => wanted?.resolve(null))
  call.once('cancelled', () => wanted?.reject(new ClientGone()))
  return () => {
    if (call.cancelled) return Promise.reject(new ClientGone())
    wanted = Promise.withResolvers()
    ask(1)
    return wanted.promise
  }
}
