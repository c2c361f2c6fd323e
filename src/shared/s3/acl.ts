/** Access control lists, as S3 has them: https://docs.aws.amazon.com/AmazonS3/latest/userguide/acl-overview.html */

export type AclPermission = 'FULL_CONTROL' | 'READ' | 'WRITE' | 'READ_ACP' | 'WRITE_ACP'

export interface AclGrant {
  /** The canonical id of a tenant, or the URI of a group. */
  grantee: string
  permission: AclPermission
}

export interface ObjectAcl {
  /** The canonical id of the tenant that wrote the object. */
  owner: string
  grants: readonly AclGrant[]
}

/**
 * Whether a bucket has ACLs, and who owns what other tenants write into it:
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/about-object-ownership.html
 */
export const OBJECT_OWNERSHIPS = ['BucketOwnerEnforced', 'BucketOwnerPreferred', 'ObjectWriter'] as const
export type ObjectOwnership = (typeof OBJECT_OWNERSHIPS)[number]
