/** A PUT with `X-Amz-Meta-Snowball-Auto-Extract: true`: the body is a tar archive, and each entry becomes an object. */
import { KeyedLimit } from '../../../shared/concurrency/keyed-limit.ts'
import type { TenantId } from '../../../shared/ids.ts'
import { REPLICA_HEADER } from '../../../shared/s3/names.ts'
import { emptyAnswer } from '../../gateway/http/answer.ts'
import { quoted } from '../../gateway/operations/object-answer.ts'
import type { Operation } from '../../gateway/operations/operation.ts'
import { parsePut, putObject } from '../../gateway/operations/put-object.ts'
import { withDetails } from '../../gateway/permissions/intent.ts'
import { parseBodySpec } from '../../gateway/request/body-spec.ts'
import { invalidRequest } from '../../s3/errors.ts'
import { Unpacking } from './unpack.ts'

export const putObjectExtract: Operation<'PutObjectExtract'> = {
  name: 'PutObjectExtract',
  access: 's3:PutObject',
  checksAccess: true,
  carriesBytes: true,
  async run(call) {
    const { authentication, bucket, key, headers } = call
    // A stored object may have the header as user metadata. Its replica must be the same object, and not its contents.
    if (headers.has(REPLICA_HEADER)) return call.runAs(authentication, key, headers, putObject.plan!, putObject)
    const body = parseBodySpec(headers, authentication.payload)
    // Parse the headers now, so that the client hears of a mistake before it uploads the archive.
    const { request, does } = parsePut(call, body)
    if (request.writeOffset !== undefined) throw invalidRequest('An archive cannot be appended to an object.')
    // The archive takes space before its keys are known. A stranger may send only what a PUT could store.
    if (authentication.caller === null) await call.permissions.demand(withDetails(call.intent, does))
    const unpacking = new Unpacking(call, body)
    const sink = await call.store.stageBody(bucket.id, { ...body, requestId: call.tracedId }, (archive) =>
      turns.run(bucket.tenantId, async () => {
        await unpacking.check(archive)
        await unpacking.write(archive)
        return archive.etag
      }),
    )
    const etag = await call.upload(sink)
    return emptyAnswer(200, [
      ['ETag', quoted(etag)],
      ['x-anvil-unpacked-entries', String(unpacking.written)],
      ['x-anvil-skipped-entries', String(unpacking.skipped)],
    ])
  },
}

/** How many archives of one tenant a thread unpacks at the same time. The others wait on the drives, not in memory. */
const UNPACKED_TOGETHER = 4
const turns = new KeyedLimit<TenantId>(UNPACKED_TOGETHER)
