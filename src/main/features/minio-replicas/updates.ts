/** MinIO compares a version with HEAD, and sends its new tags and its new lock as a copy of the version onto itself. */
import { xmlAnswer } from '../../gateway/http/answer.ts'
import { headObject } from '../../gateway/operations/get-object.ts'
import { hidingMissing, nullIfMissing, quoted } from '../../gateway/operations/object-answer.ts'
import type { Call, Operation } from '../../gateway/operations/operation.ts'
import type { Settings } from '../../gateway/permissions/intent.ts'
import { storedSettings } from '../../gateway/permissions/stored-settings.ts'
import { parseCopySource } from '../../gateway/request/copy-source.ts'
import { parseTaggingHeader } from '../../gateway/request/tags.ts'
import { versionText } from '../../gateway/request/version-id.ts'
import { invalidArgument, invalidRequest } from '../../s3/errors.ts'
import { element, s3Document } from '../../s3/xml/writer.ts'
import { changesOf, replicatedVersion } from './checks.ts'
import { etagOf, modifiedOf, parseChangedLock, REQUEST_HEADER, timesOfSettings } from './headers.ts'

/** Answers with the version id as MinIO has written it. Without its dashes, MinIO would send the bytes again. */
export const headReplica: Operation<'HeadReplica'> = {
  name: 'HeadReplica',
  access: 's3:GetObject',
  versionAccess: 's3:GetObjectVersion',
  async run(call) {
    const answer = await headObject.run!(call)
    const asked = call.query.get('versionId')!
    return { ...answer, headers: answer.headers.map((one) => (one[0] === 'x-amz-version-id' ? [one[0], asked] : one)) }
  },
}

export const updateReplica: Operation<'UpdateReplica'> = {
  name: 'UpdateReplica',
  access: 's3:PutObject',
  versionAccess: 's3:PutObject',
  plan(call) {
    const { bucket, key, headers } = call
    // The route also fits a CopyObject with a version id.
    if (!headers.has(REQUEST_HEADER))
      throw invalidArgument('This operation does not accept a version-id.', 'versionId', call.versionId ?? 'null')
    const versionId = replicatedVersion(call)
    checkOntoItself(call)
    const [tags, lock, times] = [parseTaggingHeader(headers), parseChangedLock(call), timesOfSettings(call)]
    const [etag, { modifiedMs }] = [etagOf(call), modifiedOf(call)]
    return {
      does: { createsObject: false, isReplica: true, inherited: () => settingsOfVersion(call) },
      also: changesOf(call, times, tags, lock),
      async run() {
        // MinIO does not give tags a new time if they are removed, or changed while no rule is enabled.
        await call.store
          .updateReplica({ bucketId: bucket.id, key, versionId, etag, tags, ...lock, times, tagsWinTies: true })
          .catch(hidingMissing(call, bucket, key))
        const result = element('LastModified', call.listedTime(modifiedMs)) + element('ETag', quoted(etag))
        return xmlAnswer(s3Document('CopyObjectResult', result), [['x-amz-version-id', versionText(versionId)]])
      },
    }
  },
}

/** @throws S3Error InvalidRequest */
function checkOntoItself({ bucketName, key, versionId, headers }: Call): void {
  const source = parseCopySource(headers.get('x-amz-copy-source')!)
  const isItself = source.bucket === bucketName && source.key === key && source.versionId === versionId
  if (!isItself || (headers.get('x-amz-metadata-directive') ?? 'COPY') !== 'COPY')
    throw invalidRequest('Replication can copy a version only onto itself, to change its tags or its lock.')
}

/** The request does not repeat settings such as the encryption, but the conditions of policies may need them. */
async function settingsOfVersion(call: Call): Promise<Settings[]> {
  const version = await call.store.describeObject(call).catch(nullIfMissing)
  return version === null ? [] : storedSettings(call.bucket, version)
}
