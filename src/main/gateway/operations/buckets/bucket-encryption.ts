/**
 * GetBucketEncryption, PutBucketEncryption, DeleteBucketEncryption: SSE-S3 or SSE-KMS as the bucket's default, or none.
 */
import { invalidArgument, malformedXml, notImplemented, S3Error } from '../../../s3/errors.ts'
import { emptyAnswer, xmlAnswer } from '../../http/answer.ts'
import { child, childText, childTexts, type XmlElement } from '../../../s3/xml/reader.ts'
import { element, parent, s3Document } from '../../../s3/xml/writer.ts'
import { isMinioClient } from '../../request/minio-client.ts'
import type { Operation } from '../operation.ts'

export const getBucketEncryption: Operation = {
  name: 'GetBucketEncryption',
  access: 's3:GetEncryptionConfiguration',
  async run(call) {
    const { encryption } = call.bucket.configuration
    if (encryption === undefined) {
      throw new S3Error(
        'ServerSideEncryptionConfigurationNotFoundError',
        404,
        'The server side encryption configuration was not found',
        {
          elements: [['BucketName', call.bucketName]],
        },
      )
    }
    const { algorithm, key, bucketKey = false, blocksCustomerKeys = false } = encryption
    // minio-java fails on elements that MinIO does not have.
    const more = isMinioClient(call.headers)
      ? ''
      : element('BucketKeyEnabled', bucketKey) +
        (blocksCustomerKeys ? parent('BlockedEncryptionTypes', element('EncryptionType', 'SSE-C')) : '')
    return xmlAnswer(
      s3Document(
        'ServerSideEncryptionConfiguration',
        parent(
          'Rule',
          parent(
            'ApplyServerSideEncryptionByDefault',
            element('SSEAlgorithm', algorithm) + element('KMSMasterKeyID', key),
          ) + more,
        ),
      ),
    )
  },
}

export const putBucketEncryption: Operation = {
  name: 'PutBucketEncryption',
  access: 's3:PutEncryptionConfiguration',
  async run(call) {
    const root = await call.readXml('ServerSideEncryptionConfiguration')
    const rules = root.children.filter((item) => item.name === 'Rule')
    const byDefault = rules.length === 1 ? child(rules[0]!, 'ApplyServerSideEncryptionByDefault') : undefined
    if (byDefault === undefined) throw malformedXml()
    const algorithm = childText(byDefault, 'SSEAlgorithm')
    if (algorithm === 'aws:kms:dsse') throw notImplemented(`SSEAlgorithm ${algorithm}`)
    const key = childText(byDefault, 'KMSMasterKeyID')
    if (algorithm !== 'AES256' && algorithm !== 'aws:kms') throw malformedXml()
    if (algorithm === 'AES256' && key !== undefined)
      throw invalidArgument(
        'a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms',
        'KMSMasterKeyID',
        key,
      )
    const bucketKey = childText(rules[0]!, 'BucketKeyEnabled')?.toLowerCase() === 'true' || undefined
    const blocksCustomerKeys = blocksSseC(rules[0]!) || undefined
    await call.directory.configureBucket(
      call.bucket.id,
      'encryption',
      JSON.stringify({ algorithm, key, bucketKey, blocksCustomerKeys }),
    )
    return emptyAnswer(200)
  },
}

export const deleteBucketEncryption: Operation = {
  name: 'DeleteBucketEncryption',
  access: 's3:PutEncryptionConfiguration',
  async run(call) {
    await call.directory.configureBucket(call.bucket.id, 'encryption', null)
    return emptyAnswer(204)
  },
}

/** Whether the rule forbids encryption with a key from the client (SSE-C). @throws S3Error MalformedXML */
function blocksSseC(rule: XmlElement): boolean {
  const blocked = child(rule, 'BlockedEncryptionTypes')
  const types = blocked === undefined ? [] : childTexts(blocked, 'EncryptionType')
  if (types.some((type) => type !== 'SSE-C' && type !== 'NONE')) throw malformedXml()
  return types.includes('SSE-C')
}
