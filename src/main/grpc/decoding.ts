/** Bounds the work of unpacking and decoding a message. Both happen before the caller is authenticated. */
import { type ServerInterceptingCallInterface, type ServiceDefinition, status } from '@grpc/grpc-js'
import type { ServerHttp2Stream } from 'node:http2'
import zlib from 'node:zlib'
import protobuf from 'protobufjs'
import { assert } from '../../shared/errors.ts'
import { KIB, MAX_GRPC_FIELDS, MAX_GRPC_REQUEST_BYTES, MAX_PARTS } from '../../shared/limits.ts'
import { TimeSlices } from '../../shared/time-slices.ts'

/** The fields of a part with a checksum, including the part itself. */
const FIELDS_PER_PART = 7

/** Makes a service refuse a message with too many fields. A message full of empty parts takes 0.3 s to decode. */
export function withFewFields(service: ServiceDefinition): ServiceDefinition {
  const methods = Object.entries(service).map(([name, method]) => {
    const maxFields = MAX_GRPC_FIELDS + (name === 'CompleteMultipartUpload' ? FIELDS_PER_PART * MAX_PARTS : 0)
    const requestDeserialize = (bytes: Buffer): unknown => {
      // The decoder of protobufjs takes a reader in place of the bytes.
      const request = method.requestDeserialize(new BoundedReader(bytes, maxFields) as never) as { parts?: unknown[] }
      assert((request.parts?.length ?? 0) <= MAX_PARTS + MAX_GRPC_FIELDS, 'a list of parts is short')
      return request
    }
    return [name, { ...method, requestDeserialize }] as const
  })
  return Object.fromEntries(methods)
}

/** Throws after too many fields. It counts the numbers that it reads, two per field: a tag, and a length or value. */
class BoundedReader extends protobuf.BufferReader {
  #numbersLeft: number

  constructor(bytes: Buffer, maxFields: number) {
    super(bytes)
    this.#numbersLeft = 2 * maxFields
  }

  override uint32(): number {
    assert(this.#numbersLeft-- > 0, 'a message has few fields')
    return super.uint32()
  }
}

/** For each call, the functions that let its waiting messages go on to be unpacked and decoded. */
const waiting = new Map<object, (() => void)[]>()
const slices = new TimeSlices()
let isWorking = false

async function work(): Promise<void> {
  isWorking = true
  for (const call of waiting.keys()) {
    await slices.pause()
    const messages = waiting.get(call) ?? []
    waiting.delete(call)
    for (const go of messages) go()
  }
  isWorking = false
}

/**
 * Makes the messages of a call wait for their turn, so that a flood cannot block the thread. A blocked thread would
 * cost the node its lease. This function replaces a private method of grpc-js. That method unpacks all messages at
 * the same time, even those of cancelled calls. Returns a function that drops the call's waiting messages.
 */
export function decodeInTurns(call: ServerInterceptingCallInterface): () => void {
  const base = call as unknown as { decompressMessage(frame: Buffer, encoding: string): Buffer | Promise<Buffer> }
  const inherited = base.decompressMessage.bind(call)
  base.decompressMessage = async (frame, encoding) => {
    await new Promise<void>((go) => {
      if (waiting.get(call)?.push(go) === undefined) waiting.set(call, [go])
      if (!isWorking) void work()
    })
    if (encoding !== 'gzip' && encoding !== 'deflate') return inherited(frame, encoding)
    const unpack = encoding === 'gzip' ? zlib.gunzipSync : zlib.inflateSync
    try {
      return unpack(frame.subarray(5), { maxOutputLength: MAX_GRPC_REQUEST_BYTES })
    } catch (error) {
      const code = error instanceof RangeError ? status.RESOURCE_EXHAUSTED : status.INTERNAL
      throw Object.assign(error as Error, { code, details: `cannot unpack the message: ${(error as Error).message}` })
    }
  }
  return () => void waiting.delete(call)
}

/** grpc-js unpacks all compressed messages of a chunk at once, and each KiB of them may become a MiB. */
export function readInPieces(stream: ServerHttp2Stream): void {
  const push = stream.push.bind(stream)
  stream.push = (chunk: Buffer | null) => {
    for (; chunk !== null && chunk.length > KIB; chunk = chunk.subarray(KIB)) push(chunk.subarray(0, KIB))
    return push(chunk)
  }
}
