/** Buckets and their settings. */
import { type ApiError, isMissing, send } from './http.ts'
import { s3, s3Path, s3Xml, sendDocument } from './s3.ts'
import { all, child, parseXml, s3Document, text, xml } from './xml.ts'

export interface Bucket {
  name: string
  created: string
}

export async function listBuckets(signal?: AbortSignal): Promise<Bucket[]> {
  const found: Bucket[] = []
  let token: string | undefined
  do {
    const page = parseXml(await (await send(s3Path('', '', { 'continuation-token': token }), { signal })).text())
    const buckets = child(page, 'Buckets')
    if (buckets !== undefined)
      found.push(
        ...all(buckets, 'Bucket').map((bucket) => ({
          name: text(bucket, 'Name'),
          created: text(bucket, 'CreationDate'),
        })),
      )
    token = text(page, 'ContinuationToken') || undefined
  } while (token !== undefined)
  return found
}

export async function createBucket(
  name: string,
  { versioning, lock }: { versioning: boolean; lock: boolean },
): Promise<void> {
  await s3(name, '', {}, { method: 'PUT', headers: lock ? { 'x-amz-bucket-object-lock-enabled': 'true' } : {} })
  if (versioning && !lock) await putVersioning(name, true)
}

export const deleteBucket = async (name: string): Promise<void> => {
  await s3(name, '', {}, { method: 'DELETE' })
}

export type Versioning = 'Enabled' | 'Suspended' | ''
export const versioningOf = async (bucket: string, signal?: AbortSignal): Promise<Versioning> =>
  text(await s3Xml(bucket, '', { versioning: '' }, { signal }), 'Status') as Versioning
export const putVersioning = (bucket: string, on: boolean): Promise<void> =>
  putConfiguration(
    bucket,
    'versioning',
    s3Document(xml('VersioningConfiguration', xml('Status', on ? 'Enabled' : 'Suspended'))),
  )

const isUnset = (error: unknown): boolean => isMissing(error) && (error as ApiError).code !== 'NoSuchBucket'

/** One setting of a bucket; null if it is not set. */
export async function configuration(bucket: string, name: string, signal?: AbortSignal): Promise<Element | null> {
  try {
    return await s3Xml(bucket, '', { [name]: '' }, { signal })
  } catch (error) {
    if (isUnset(error)) return null
    throw error
  }
}

export async function putConfiguration(bucket: string, name: string, body: string): Promise<void> {
  await sendDocument(bucket, '', { [name]: '' }, body)
}
export async function deleteConfiguration(bucket: string, name: string): Promise<void> {
  await s3(bucket, '', { [name]: '' }, { method: 'DELETE' })
}

/** The policy of a bucket, in JSON; '' if it has none. */
export async function bucketPolicy(bucket: string, signal?: AbortSignal): Promise<string> {
  try {
    return await (await s3(bucket, '', { policy: '' }, { signal })).text()
  } catch (error) {
    if (isUnset(error)) return ''
    throw error
  }
}
