/** The owner of a bucket in another store, for the header x-amz-expected-bucket-owner. */
import { findElement, findText, parseAnswer } from '../../s3/answer-document.ts'
import { isRetryable, type S3Client, S3Failure } from '../../s3/client.ts'

const HEADER = 'x-amz-expected-bucket-owner'

/** @param owner '' or undefined: not known */
export const expectingOwner = (owner: string | undefined): Record<string, string> => (owner ? { [HEADER]: owner } : {})

/**
 * Stores differ in what they accept in the header, and some ignore it. So this tries the id that the bucket's ACL
 * names.
 * @returns '' if the store does not tell the owner to this access key, or does not compare it
 * @throws S3Failure and Error if the store may answer later
 */
export async function ownerOfBucket(client: S3Client, bucket: string): Promise<string> {
  const acl = async (expected: string): Promise<string | null> => {
    try {
      return (await client.text({ method: 'GET', bucket, query: { acl: '' }, headers: expectingOwner(expected) })).text
    } catch (error) {
      if (!(error instanceof S3Failure) || isRetryable(error) || error.code === 'NoSuchBucket') throw error
      return null
    }
  }
  const named = findElement(await parseAnswer((await acl('')) ?? ''), 'Owner')
  const owner = named === undefined ? '' : (findText(named, 'ID') ?? '')
  if (!/^[\w$.-]{1,128}$/.test(owner)) return ''
  return (await acl(owner)) !== null && (await acl('0'.repeat(64))) === null ? owner : ''
}
