/** The requests with which MinIO sends a version, whole or in parts. */
import { isId128, type UploadId } from '../../../shared/ids.ts'
import { principalOf } from '../../access/index.ts'
import { emptyAnswer } from '../../gateway/http/answer.ts'
import { replicaOrigin } from '../../gateway/operations/event-origin.ts'
import { nullIfMissing } from '../../gateway/operations/object-answer.ts'
import type { Call, Operation } from '../../gateway/operations/operation.ts'
import { counted, resultHeaders } from '../../gateway/operations/put-object.ts'
import { planCompletion } from '../../gateway/operations/uploads/complete-upload.ts'
import { uploadAnswer } from '../../gateway/operations/uploads/create-upload.ts'
import { parseBodySpec } from '../../gateway/request/body-spec.ts'
import type { PutObjectRequest } from '../../objects/contract.ts'
import { changesOf, checkReplication, isTrial, replicatedVersion, TRIAL } from './checks.ts'
import {
  checksumOfUpload,
  etagOf,
  modifiedOf,
  parseReplica,
  timesOfSettings,
  withoutCompositeChecksum,
} from './headers.ts'

export const putReplica: Operation<'PutReplica'> = {
  name: 'PutReplica',
  adds: 'object',
  carriesBytes: true,
  access: 's3:PutObject',
  versionAccess: 's3:PutObject',
  plan(call) {
    const { bucket, key } = call
    const versionId = replicatedVersion(call)
    if (isTrial(call)) return TRIAL
    const { object, settings } = parseReplica(call)
    const { modifiedMs, nanos } = modifiedOf(call)
    const times = { ...timesOfSettings(call), nanos }
    const body = {
      ...parseBodySpec(withoutCompositeChecksum(call), call.authentication.payload),
      requestId: call.tracedId,
    }
    const request: PutObjectRequest = {
      ...object,
      bucket,
      key,
      body,
      condition: {},
      replica: { versionId, modifiedMs, etag: etagOf(call), times },
      origin: replicaOrigin(call),
    }
    return {
      does: { ...settings, createsObject: true, isReplica: true },
      also: changesOf(call, times, object.tags, object.lock),
      bytes: Math.max(0, body.contentLength),
      async run() {
        const result = await call.upload(counted(call, body, await call.store.putObject(request)))
        return emptyAnswer(200, resultHeaders(result))
      },
    }
  },
}

/** This request has the id and the settings of the version. Its time comes with the completion. */
export const createReplicaUpload: Operation<'CreateReplicaUpload'> = {
  name: 'CreateReplicaUpload',
  access: 's3:PutObject',
  versionAccess: 's3:PutObject',
  plan(call) {
    const { bucket, key } = call
    const replica = { versionId: replicatedVersion(call), times: timesOfSettings(call) }
    const { object, settings } = parseReplica(call)
    const checksum = checksumOfUpload(call)
    const request = { ...object, ...checksum, bucket, key, replica, initiator: principalOf(call.caller()).arn }
    const { maxOpenUploads } = call.countLimits
    return {
      does: { ...settings, createsObject: false, isReplica: true },
      also: changesOf(call, replica.times, object.tags, object.lock),
      run: async () => uploadAnswer(call, await call.store.createUpload({ ...request, maxOpenUploads })),
    }
  },
}

export const completeReplicaUpload: Operation<'CompleteReplicaUpload'> = {
  name: 'CompleteReplicaUpload',
  adds: 'object',
  access: 's3:PutObject',
  async plan(call) {
    if (!(await isUploadOfReplica(call))) return planCompletion(call)
    checkReplication(call)
    return planCompletion(call, { ...modifiedOf(call), etag: etagOf(call) })
  },
}

/** It is false for an upload that has ended, and for one that was begun without a version id. */
async function isUploadOfReplica({ bucket, key, query, store }: Call): Promise<boolean> {
  const uploadId = query.get('uploadId') ?? ''
  if (!isId128(uploadId)) return false
  const page = await store.listParts(bucket.id, key, uploadId as UploadId, 0, 1).catch(nullIfMissing)
  return page?.upload.replica !== undefined
}
