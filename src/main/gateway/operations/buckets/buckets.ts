/** CreateBucket, HeadBucket, DeleteBucket, GetBucketLocation. */
import { loadNative } from '../../../../shared/load-native.ts'
import { type AclGrant, OBJECT_OWNERSHIPS, type ObjectOwnership } from '../../../../shared/s3/acl.ts'
import { brokenBucketNameRule } from '../../../../shared/s3/bucket-name.ts'
import { AnvilError } from '../../../../shared/errors.ts'
import { canonicalIdOf } from '../../../access/index.ts'
import type { NewBucket } from '../../../directory/contract.ts'
import type { Tags } from '../../../objects/contract.ts'
import { accessDenied, invalidArgument, notImplemented, S3Error } from '../../../s3/errors.ts'
import { isMinioClient } from '../../request/minio-client.ts'
import { emptyAnswer, xmlAnswer } from '../../http/answer.ts'
import { aclOfHeaders, HOW_TO_ALLOW_ACLS, parseAclHeaders } from '../../request/acl.ts'
import { isUnnamedRegion, regionForClients, US_EAST_1 } from '../../../../shared/s3/region.ts'
import { parseTagSet } from '../../request/tags.ts'
import { refuseUnsupported } from '../../request/unsupported.ts'
import { child, childText } from '../../../s3/xml/reader.ts'
import { parseDocument } from '../../../s3/xml/schema.ts'
import { escapeText, s3Document } from '../../../s3/xml/writer.ts'
import { applyAclAgain, isPrivate } from '../acl.ts'
import type { Call, Operation } from '../operation.ts'

export const createBucket: Operation = {
  name: 'CreateBucket',
  access: 's3:CreateBucket',
  signed: true,
  withoutBucket: true,
  async plan(call) {
    const { bucketName: name, headers, region } = call
    const brokenRule = brokenBucketNameRule(name)
    if (brokenRule !== null) {
      throw new S3Error('InvalidBucketName', 400, `The specified bucket is not valid. ${brokenRule}`, {
        elements: [['BucketName', name]],
      })
    }
    refuseUnsupported(headers)
    if ((headers.get('x-amz-bucket-namespace') ?? 'global') !== 'global') throw notImplemented('x-amz-bucket-namespace')
    const tags = (await parseConfiguration(await call.readDocument(), region)) ?? undefined
    const { tenantId } = call.caller()
    const owners = { owner: canonicalIdOf(tenantId), bucketOwner: canonicalIdOf(tenantId) }
    const ownership = parseOwnership(call)
    const ignoresAcl = call.ignoreAcls && (ownership ?? call.defaultObjectOwnership) === 'BucketOwnerEnforced'
    const acl = ignoresAcl ? null : parseAclHeaders(headers, owners)
    const configuration = {
      ...ownershipAndAcl(
        ownership ?? call.defaultObjectOwnership,
        acl === null || isPrivate(acl, owners.owner) ? null : acl,
      ),
      ...(tags === undefined ? {} : { tagging: JSON.stringify(tags) }),
    }
    const objectLock = asksForObjectLock(call)
    return {
      does: {
        tags,
        acl: acl === null ? undefined : aclOfHeaders(headers, acl, owners),
        newBucket: { ownership, objectLock },
      },
      async run() {
        const { maxBuckets } = call.countLimits
        try {
          await call.store.createBucket({ name, tenantId, region, configuration, objectLock, maxBuckets })
        } catch (error) {
          if (!AnvilError.is(error, 'BucketAlreadyOwnedByYou') || !(await mayBeMadeAgain(call, objectLock))) throw error
          if (acl !== null) await applyAclAgain(call, acl, aclOfHeaders(headers, acl, owners))
        }
        return emptyAnswer(200, [['Location', `/${name}`]])
      },
    }
  },
}

const asksForObjectLock = ({ headers }: Call): boolean =>
  headers.get('x-amz-bucket-object-lock-enabled')?.toLowerCase() === 'true'

/** Parses the header x-amz-object-ownership. Returns undefined if it is absent. @throws S3Error InvalidArgument */
function parseOwnership({ headers }: Call): ObjectOwnership | undefined {
  const asked = headers.get('x-amz-object-ownership')
  const ownership = OBJECT_OWNERSHIPS.find((one) => one === asked)
  if (asked !== undefined && ownership === undefined)
    throw invalidArgument('Invalid x-amz-object-ownership header', 'x-amz-object-ownership', asked)
  return ownership
}

/**
 * Returns the ownership and ACL configuration of a new bucket.
 * @param acl null if only the owner has access
 * @throws S3Error InvalidBucketAclWithObjectOwnership
 */
function ownershipAndAcl(
  ownership: ObjectOwnership,
  acl: readonly AclGrant[] | null,
): NonNullable<NewBucket['configuration']> {
  if (ownership !== 'BucketOwnerEnforced')
    return { ownershipControls: ownership, ...(acl === null ? {} : { acl: JSON.stringify(acl) }) }
  if (acl === null) return {}
  throw new S3Error(
    'InvalidBucketAclWithObjectOwnership',
    400,
    `Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting. ${HOW_TO_ALLOW_ACLS}`,
  )
}

/**
 * Whether CreateBucket succeeds although the caller already owns the bucket. S3 allows this only in us-east-1, and
 * MinIO only on request. The result is false if the caller asks for Object Lock and the existing bucket lacks it.
 */
async function mayBeMadeAgain(
  { directory, store, bucketName, region, headers }: Call,
  objectLock: boolean,
): Promise<boolean> {
  if (isMinioClient(headers) && headers.get('x-minio-force-create') !== 'true') return false
  const bucket = regionForClients(region) === US_EAST_1 ? await directory.bucket(bucketName) : null
  return bucket?.region === region && (!objectLock || (await store.of(bucket).bucketVersions(bucket)).objectLock)
}

/**
 * Checks the body of CreateBucket, and returns the tags in it, or null if it has none.
 * @throws S3Error MalformedXML, IllegalLocationConstraintException, InvalidTag, NotImplemented
 */
async function parseConfiguration(document: Buffer, region: string): Promise<Tags | null> {
  if (document.length === 0) return null
  const root = await parseDocument(document, 'CreateBucketConfiguration')
  if (child(root, 'Bucket') !== undefined || child(root, 'Location') !== undefined)
    throw notImplemented('directory buckets')
  const location = childText(root, 'LocationConstraint') ?? ''
  if (location !== '' && location !== region && !isUnnamedRegion(region)) {
    throw new S3Error(
      'IllegalLocationConstraintException',
      400,
      `The ${location} location constraint is incompatible for the region specific endpoint this request was sent to.`,
    )
  }
  const tags = child(root, 'Tags')
  return tags === undefined || tags.children.length === 0 ? null : parseTagSet(tags, 'bucket')
}

export const headBucket: Operation = {
  name: 'HeadBucket',
  access: null,
  run(call) {
    const region: [string, string] = ['x-amz-bucket-region', regionForClients(call.bucket.region)]
    // Send the region even with AccessDenied. SDKs and Terraform find a bucket's region with an unsigned HeadBucket.
    if (!call.permissions.allows({ action: 's3:HeadBucket', bucket: call.bucket }))
      throw accessDenied('Access Denied', { headers: [region] })
    const headers: [string, string][] = [region, ['x-amz-access-point-alias', 'false']]
    // `anvil bench` has only S3 to ask which code the node runs for hashes and parity.
    if (call.headers.get('x-anvil-kernels') === 'true' && call.authentication.caller !== null)
      headers.push(['x-anvil-kernels', loadNative().features().join(', ')])
    return Promise.resolve(emptyAnswer(200, headers))
  },
}

export const deleteBucket: Operation = {
  name: 'DeleteBucket',
  access: 's3:DeleteBucket',
  async run(call) {
    await call.store.deleteBucket(call.bucket)
    return emptyAnswer(204)
  },
}

export const getBucketLocation: Operation = {
  name: 'GetBucketLocation',
  anyRegion: true,
  access: 's3:GetBucketLocation',
  run: (call) => Promise.resolve(xmlAnswer(locationDocument(call))),
}

/** Makes the answer of GetBucketLocation. As on S3, the region us-east-1 is written as an empty string. */
function locationDocument({ bucket }: Call): string {
  const region = regionForClients(bucket.region)
  return s3Document('LocationConstraint', region === US_EAST_1 ? '' : escapeText(region))
}
