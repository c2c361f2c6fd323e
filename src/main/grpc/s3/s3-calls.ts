/** Runs a gRPC call as a request of the S3 gateway, which decides everything: permissions, limits, logs, events. */
import type { EventEmitter } from 'node:events'
import type { Answer } from '../../gateway/http/answer.ts'
import { ClientGone } from '../../gateway/http/exchange.ts'
import type { Gateway } from '../../gateway/index.ts'
import { type Peer, tokenOf } from '../caller.ts'
import { errorOf } from './answers.ts'
import { CallChannel } from './call-channel.ts'
import { headOf, type S3Request } from './request.ts'

/** Returns the gateway that answers the calls. @throws AnvilError if the node cannot serve objects now */
export type GatewaySource = () => Promise<Pick<Gateway, 'serve'>>

/**
 * Resolves with S3's answer if it is a success. If the answer has bytes of an object, the caller must end the channel.
 * @param chunks the body of an upload
 * @throws RpcError
 */
export type CallS3 = (
  call: Peer & EventEmitter & { cancelled: boolean },
  request: S3Request,
  chunks?: AsyncIterable<Buffer>,
) => Promise<Answer & { channel: CallChannel }>

export const s3Calls =
  (gatewaySource: GatewaySource, hasTls: boolean): CallS3 =>
  async (call, request, chunks) => {
    const head = headOf(call, hasTls, request)
    const token = tokenOf(call.metadata)
    const gateway = await gatewaySource()
    // A call that has lost its connection has no address, and no policy may be decided without one.
    if (call.cancelled || head.remoteAddress === '') throw new ClientGone()
    const channel = gateway.serve((options) => new CallChannel(call, head, options), token)
    void channel.receive(chunks ?? (request.document === undefined ? [] : [Buffer.from(request.document)]))
    const answer = await channel.answered
    if (answer.status >= 300) throw await errorOf(answer)
    return { ...answer, channel }
  }
