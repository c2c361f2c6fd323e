/** The settings of an object or an upload that is there, as if a request had asked for them. */
import { canonicalIdOf } from '../../access/index.ts'
import type { Bucket } from '../../directory/contract.ts'
import type { ObjectSettings } from '../../metadata/contract.ts'
import { describeAcl, ownerOnly } from '../request/acl.ts'
import type { Settings } from './intent.ts'

/**
 * Nothing records whether a default was asked for, such as `x-amz-acl: bucket-owner-full-control`. So there are two
 * descriptions, one without the defaults and one with them. A policy must allow either.
 */
export function storedSettings({ tenantId }: Pick<Bucket, 'tenantId'>, stored: ObjectSettings): Settings[] {
  const { tags, acl, retention, legalHold, encryption, storageClass, headers } = stored
  const bucketOwner = canonicalIdOf(tenantId)
  const { owner, grants } = acl ?? { owner: bucketOwner, grants: ownerOnly(bucketOwner) }
  const all: Settings = {
    tags,
    storageClass,
    acl: describeAcl(grants, { owner, bucketOwner }),
    retention: retention ?? undefined,
    legalHold: legalHold || undefined,
    encryption: encryption.kind === 'none' ? undefined : encryption,
    redirectLocation: headers['x-amz-website-redirect-location'],
  }
  const withoutDefaults: Settings = {
    ...all,
    acl: acl === undefined ? undefined : all.acl,
    storageClass: storageClass === 'STANDARD' ? undefined : storageClass,
  }
  return [withoutDefaults, all]
}
