/** PutBucketOwnershipControls, GetBucketOwnershipControls, DeleteBucketOwnershipControls. */
import { malformedXml } from '../../../s3/errors.ts'
import { emptyAnswer, xmlAnswer } from '../../http/answer.ts'
import { child, childText } from '../../../s3/xml/reader.ts'
import { element, parent, s3Document } from '../../../s3/xml/writer.ts'
import type { Operation } from '../operation.ts'

export const putBucketOwnershipControls: Operation = {
  name: 'PutBucketOwnershipControls',
  access: 's3:PutBucketOwnershipControls',
  async run(call) {
    const root = await call.readXml('OwnershipControls')
    const rule = child(root, 'Rule')
    const ownership = rule === undefined ? undefined : childText(rule, 'ObjectOwnership')
    if (ownership === undefined) throw malformedXml()
    await call.directory.configureBucket(call.bucket.id, 'ownershipControls', ownership)
    return emptyAnswer(200)
  },
}

export const getBucketOwnershipControls: Operation = {
  name: 'GetBucketOwnershipControls',
  access: 's3:GetBucketOwnershipControls',
  run: async ({
    bucket: {
      configuration: { ownershipControls = 'BucketOwnerEnforced' },
    },
  }) => xmlAnswer(s3Document('OwnershipControls', parent('Rule', element('ObjectOwnership', ownershipControls)))),
}

export const deleteBucketOwnershipControls: Operation = {
  name: 'DeleteBucketOwnershipControls',
  access: 's3:PutBucketOwnershipControls',
  partly: 'the bucket is BucketOwnerEnforced after it, and not without a setting',
  async run(call) {
    await call.directory.configureBucket(call.bucket.id, 'ownershipControls', null)
    return emptyAnswer(204)
  },
}
