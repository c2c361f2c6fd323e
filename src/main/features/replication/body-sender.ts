/**
 * Uploads a body to another store, and verifies that the store has saved the right bytes. Status 200 is not enough:
 * some stores do not understand the `aws-chunked` encoding. They save the chunk framing as data, or save `aws-chunked`
 * as the Content-Encoding.
 * So only Anvil and AWS get `aws-chunked`, with a CRC32 trailer that their response must repeat:
 * https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-streaming-trailers.html. Other stores get a plain body with
 * Content-MD5, and the MD5 is compared with the ETag in their response.
 */
import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { REPLICA_CHUNK_BYTES } from '../../../shared/limits.ts'
import { md5Of, type S3Client, type S3Request } from '../../s3/client.ts'

const TRAILER = 'x-amz-checksum-crc32'

export interface Body {
  size: number
  /**
   * Reads the body in chunks of REPLICA_CHUNK_BYTES. The last chunk may be shorter. Each call starts from the
   * beginning.
   */
  read(): AsyncIterable<Uint8Array>
}

export interface SentBody {
  /** The ETag that the other store has returned, with its quotes. */
  etag: string
  /** The CRC32 in base64, or null if none was sent. */
  checksum: string | null
  /**
   * What the checksum or ETag in the response says about the stored bytes. `doubtful` means that the ETag looks like an
   * MD5, but is not that of the body. Either the bytes are damaged, or the store makes its ETags in another way.
   */
  verdict: 'confirmed' | 'unknown' | 'doubtful'
}

/**
 * Sends `request` with the body in `aws-chunked` encoding and a CRC32 trailer. Returns null if the response does not
 * repeat the CRC32, which means that the store may not understand this encoding.
 * @param request the request without its body. If it has a checksum, that becomes the trailer instead
 */
export async function sendWithTrailer(
  client: S3Client,
  request: S3Request,
  { size, read }: Body,
): Promise<SentBody | null> {
  const given = Object.entries(request.headers ?? {}).find(([name]) => name.startsWith('x-amz-checksum-'))
  const body = new CheckedBody(size, read, given)
  const { headers } = await client.text(body.in(request))
  return headers[body.trailer] === body.checksum
    ? { etag: headers.etag ?? '', checksum: body.checksum, verdict: 'confirmed' }
    : null
}

/**
 * Sends `request` with a plain body and Content-MD5. The body is read twice, because the MD5 header must be sent before
 * the body.
 * @param ownEtag the object's ETag in this deployment. If the other store is Anvil too, it returns this ETag instead of
 * the MD5.
 * @throws WrongAnswer
 */
export async function sendPlain(
  client: S3Client,
  request: S3Request,
  { size, read }: Body,
  ownEtag: string,
): Promise<SentBody> {
  const sum = createHash('md5')
  let only: Uint8Array | undefined
  for await (const chunk of read()) sum.update((only = chunk))
  const md5 = sum.digest()
  const body = size <= REPLICA_CHUNK_BYTES ? { body: only ?? '' } : { stream: { bytes: size, chunks: read } }
  const { headers } = await client.text({
    ...request,
    ...body,
    headers: { ...request.headers, 'content-md5': md5.toString('base64') },
  })
  if (headers.etag === undefined)
    throw new WrongAnswer(`does not say that it has stored ${request.key}: its answer has no ETag`)
  const isConfirmed = md5Of(headers) === md5.toString('hex') || headers.etag === `"${ownEtag}"`
  const verdict = isConfirmed ? 'confirmed' : md5Of(headers) === null ? 'unknown' : 'doubtful'
  return { etag: headers.etag, checksum: null, verdict }
}

/**
 * Thrown if another store has reported success, but has not done what was asked. Write the message as the rest of a
 * sentence, such as "has stored other bytes". The code that catches the error puts the store's address in front.
 */
export class WrongAnswer extends Error {}

/** Encodes a body as `aws-chunked`, with its CRC32 in a trailer. */
class CheckedBody {
  readonly #size: number
  readonly #read: () => AsyncIterable<Uint8Array>
  /** The CRC32 in base64. It is known when the whole body was sent. */
  checksum: string
  readonly trailer: string

  /** @param given the header of a checksum that is known already, to send in place of the CRC32 */
  constructor(size: number, read: () => AsyncIterable<Uint8Array>, given?: [name: string, value: string]) {
    ;[this.trailer, this.checksum] = given ?? [TRAILER, 'AAAAAA==']
    this.#size = size
    this.#read = read
  }

  /** Returns the request with this body. */
  in(request: S3Request): S3Request {
    const { [this.trailer]: _, 'content-encoding': encoding, ...others } = request.headers ?? {}
    return {
      ...request,
      headers: {
        ...others,
        'content-encoding': encoding === undefined ? 'aws-chunked' : `aws-chunked,${encoding}`,
        'x-amz-decoded-content-length': String(this.#size),
        'x-amz-trailer': this.trailer,
      },
      stream: { bytes: this.#sentBytes(), chunks: () => this.#chunks() },
    }
  }

  #sentBytes(): number {
    const withFrame = (bytes: number): number => (bytes === 0 ? 0 : bytes.toString(16).length + 4 + bytes)
    return (
      Math.floor(this.#size / REPLICA_CHUNK_BYTES) * withFrame(REPLICA_CHUNK_BYTES) +
      withFrame(this.#size % REPLICA_CHUNK_BYTES) +
      `0\r\n${this.trailer}:${this.checksum}\r\n\r\n`.length
    )
  }

  async *#chunks(): AsyncGenerator<Uint8Array> {
    let sum = 0
    for await (const chunk of this.#read()) {
      sum = crc32(chunk, sum)
      yield Buffer.from(`${chunk.length.toString(16)}\r\n`)
      yield chunk
      yield Buffer.from('\r\n')
    }
    const bytes = Buffer.alloc(4)
    bytes.writeUInt32BE(sum)
    if (this.trailer === TRAILER) this.checksum = bytes.toString('base64')
    yield Buffer.from(`0\r\n${this.trailer}:${this.checksum}\r\n\r\n`)
  }
}
