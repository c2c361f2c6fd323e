/** PutObjectTagging, GetObjectTagging, DeleteObjectTagging. */
import { emptyAnswer, xmlAnswer } from '../http/answer.ts'
import { parseTagging, taggingDocument } from '../request/tags.ts'
import { existingObject, hidingMissing, versionHeader } from './object-answer.ts'
import type { Operation } from './operation.ts'

export const putObjectTagging: Operation = {
  name: 'PutObjectTagging',
  access: 's3:PutObjectTagging',
  versionAccess: 's3:PutObjectVersionTagging',
  async plan(call) {
    const { bucket, key } = call
    const tags = parseTagging(await call.readXml('Tagging'), 'object')
    return {
      does: { tags },
      run: async () =>
        emptyAnswer(
          200,
          versionHeader(bucket, await call.store.setObjectTags(call, tags).catch(hidingMissing(call, bucket, key))),
        ),
    }
  },
}

export const getObjectTagging: Operation = {
  name: 'GetObjectTagging',
  access: 's3:GetObjectTagging',
  versionAccess: 's3:GetObjectVersionTagging',
  async run(call) {
    const { tags, versionId } = await existingObject(call)
    return xmlAnswer(taggingDocument(tags), versionHeader(call.bucket, versionId))
  },
}

export const deleteObjectTagging: Operation = {
  name: 'DeleteObjectTagging',
  access: 's3:DeleteObjectTagging',
  versionAccess: 's3:DeleteObjectVersionTagging',
  async run(call) {
    const { bucket, key } = call
    return emptyAnswer(
      204,
      versionHeader(bucket, await call.store.setObjectTags(call, {}).catch(hidingMissing(call, bucket, key))),
    )
  },
}
