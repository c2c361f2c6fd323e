/** A client of BucketService and ObjectService, with promises. It uses grpc-js as Untyped program would. */
import { type ChannelCredentials, credentials, Metadata, type ServiceError, status } from '@grpc/grpc-js'
import type { GetObjectRequest } from '../../src/main/grpc/generated/anvil/v1/GetObjectRequest.ts'
import type { GetObjectResponse__Output } from '../../src/main/grpc/generated/anvil/v1/GetObjectResponse.ts'
import type { PutObjectStart } from '../../src/main/grpc/generated/anvil/v1/PutObjectStart.ts'
import type { UploadPartStart } from '../../src/main/grpc/generated/anvil/v1/UploadPartStart.ts'
import type { Part__Output } from '../../src/main/grpc/generated/anvil/v1/Part.ts'
import type { WriteResult__Output } from '../../src/main/grpc/generated/anvil/v1/WriteResult.ts'
import { AuthService, BucketService, ObjectService } from '../../src/main/grpc/services.ts'
import type { Credentials } from './sigv4.ts'

const MESSAGE_BYTES = 256 * 1024

// oxlint-disable-next-line typescript/no-explicit-any -- a method is chosen by its name, so its messages have no type
export type Untyped = any

type Callback = (error: ServiceError | null, answer?: Untyped) => void

const promised = (start: (done: Callback) => void): Promise<Untyped> =>
  new Promise((resolve, reject) => start((error, answer) => (error === null ? resolve(answer) : reject(error))))

export class GrpcClient {
  readonly auth
  readonly buckets
  readonly objects
  /** Sent with each call. */
  readonly metadata = new Metadata()

  /** @param token without one, the calls are anonymous */
  constructor(address: string, token?: string, channel: ChannelCredentials = credentials.createInsecure()) {
    // The client has a connection of its own, and tries again soon if its node was down.
    const options = { 'grpc.use_local_subchannel_pool': 1, 'grpc.max_reconnect_backoff_ms': 1000 }
    this.auth = new AuthService(address, channel, options)
    const shared = { channelOverride: this.auth.getChannel() }
    this.buckets = new BucketService(address, channel, shared)
    this.objects = new ObjectService(address, channel, shared)
    if (token !== undefined) this.metadata.set('authorization', `Bearer ${token}`)
  }

  /** Gets a token from AuthService, and uses it from now on. */
  async signIn({ accessKeyId, secretAccessKey }: Credentials, policy = ''): Promise<this> {
    const request = { clientId: accessKeyId, clientSecret: secretAccessKey, policy }
    const { accessToken } = await promised((done) => this.auth.getAccessToken(request, done))
    this.metadata.set('authorization', `Bearer ${accessToken}`)
    return this
  }

  /** Returns a client on the same connection, with another token. Without one, its calls are anonymous. */
  withToken(token?: string): GrpcClient {
    const metadata = new Metadata()
    if (token !== undefined) metadata.set('authorization', `Bearer ${token}`)
    return Object.create(this, { metadata: { value: metadata } }) as GrpcClient
  }

  /** Makes a call with one request and one answer, such as `HeadObject`. */
  call(method: string, request: object = {}): Promise<Untyped> {
    const client: Untyped = method in BucketService.service ? this.buckets : this.objects
    return promised((done) => client[method](request, this.metadata, done))
  }

  /** Sends these messages as they are. */
  stream(method: 'PutObject' | 'UploadPart', messages: Iterable<object>): Promise<Untyped> {
    return promised((done) => {
      const call = (this.objects as Untyped)[method](this.metadata, done)
      for (const message of messages) call.write(message)
      call.end()
    })
  }

  async put(start: PutObjectStart, body: Buffer | string): Promise<WriteResult__Output> {
    return (await this.stream('PutObject', messagesOf(start, Buffer.from(body)))).result
  }

  async putPart(start: UploadPartStart, body: Buffer | string): Promise<Part__Output> {
    return (await this.stream('UploadPart', messagesOf(start, Buffer.from(body)))).part
  }

  read(request: GetObjectRequest) {
    return this.objects.getObject(request, this.metadata)
  }

  async get(request: GetObjectRequest) {
    const messages: GetObjectResponse__Output[] = await this.read(request).toArray()
    return { info: messages[0]!.info!, body: Buffer.concat(messages.map(({ data }) => data)) }
  }

  close(): void {
    this.auth.close()
  }
}

function* messagesOf(start: object, body: Buffer): Generator<object> {
  yield { start }
  for (let at = 0; at < body.length; at += MESSAGE_BYTES) yield { data: body.subarray(at, at + MESSAGE_BYTES) }
  yield { last: true }
}

/** The gRPC code of a call that fails, and S3's code if it has one: `NOT_FOUND NoSuchKey`. Otherwise `OK`. */
export const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'OK',
    (error: ServiceError) => {
      if (error.metadata === undefined) throw error
      return [status[error.code], ...error.metadata.get('anvil-error-code').map(String)].join(' ')
    },
  )
