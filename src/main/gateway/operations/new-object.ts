/**
 * Parses the attributes of a new object from the request's headers: metadata, ACL, Object Lock and encryption.
 * PutObject, form uploads, CopyObject and CreateMultipartUpload share this code.
 */
import type { ObjectAcl } from '../../../shared/s3/acl.ts'
import type { ObjectAttributes, RequestedEncryption, Tags, VersionLock } from '../../objects/contract.ts'
import type { Settings } from '../permissions/intent.ts'
import { parseAttributes, parseStorageClass } from '../request/attributes.ts'
import { parseEncryption } from '../request/encryption.ts'
import { lockSettings, parseVersionLock } from '../request/object-lock.ts'
import { aclToWrite } from './acl.ts'
import type { Call } from './operation.ts'

export interface NewObject {
  /** The attributes of the new object, in the form that the object store takes. */
  object: ObjectAttributes & { tags: Tags; acl?: ObjectAcl; lock?: VersionLock; encryption: RequestedEncryption }
  /** The same attributes, in the form that permission checks take. */
  settings: Settings
}

/**
 * Parses the attributes of the object that the request writes.
 * @param nowMs a retention must end after this time
 * @throws S3Error if a header is invalid
 */
export function parseNewObject(call: Call, tags: Tags, nowMs = call.now()): NewObject {
  const { headers } = call
  const lock = parseVersionLock(headers, nowMs)
  const attributes = parseAttributes(headers, call.bucket.configuration.storageClass)
  const { acl, setting } = aclToWrite(call)
  const encryption = parseEncryption(call.head)
  const { retention, legalHold } = lockSettings(headers, lock)
  const { userMetadata, storageClass } = attributes
  return {
    object: { headers: attributes.headers, userMetadata, storageClass, tags, acl, lock, encryption },
    settings: {
      tags,
      acl: setting,
      retention,
      legalHold,
      encryption: encryption.kind === 'bucket-default' ? undefined : encryption,
      storageClass: parseStorageClass(headers) ?? undefined,
      redirectLocation: attributes.headers['x-amz-website-redirect-location'],
    },
  }
}
