/**
 * What a request has for the condition keys of policies. A value is made only when a statement asks for it.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazons3.html#amazons3-policy-keys
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_condition-keys.html
 */
import { accountOf, type ConditionKey, type Principal, type S3Action, userIdOf } from '../access/index.ts'
import type { VersionId } from '../../shared/ids.ts'
import type { Tags } from '../objects/contract.ts'
import type { Authentication } from './auth/authenticate.ts'
import { UNSIGNED_PAYLOAD, type Payload } from './auth/payload.ts'
import type { RequestHead } from './http/exchange.ts'
import type { RequestHeaders } from './http/headers.ts'
import { parseCopySource } from './request/copy-source.ts'
import type { Query } from './request/query.ts'
import { parseTaggingHeader } from './request/tags.ts'
import { versionText } from './request/version-id.ts'

export interface AskedTags {
  /** Those in the body of the request. @default those in its headers */
  requestTags?: Tags | undefined
  /** Those of the object that is there. Called only when a statement asks for them. */
  existingTags?: () => Tags | undefined
}

/** One question to the evaluator. */
export interface Asked extends AskedTags {
  principal: Principal | null
  /** Of S3 or IAM. */
  action: string
  /** The tenant that the bucket belongs to. */
  owner: number
  /** Of a listing. */
  prefix: string | undefined
  /** The version of the object that is asked for. undefined: none is named. null: the `null` version. */
  versionId: VersionId | null | undefined
  request: AskingRequest
}

export interface AskingRequest {
  head: Pick<RequestHead, 'secure'>
  authentication: Authentication
  headers: RequestHeaders
  query: Query
  region: string
  /** Milliseconds since the epoch. */
  now: () => number
  /** The client behind trusted proxies. */
  clientAddress: () => string
}

/** @param tag of keys that end in a slash: what follows it, in lower case */
type Value = (asked: Asked, tag?: string) => string | readonly string[] | undefined

const header = (name: string): Value => ({ request: { headers } }) => headers.get(name)

/** Only listings have these: otherwise a client could add `?prefix=` to any request to escape a Deny. */
const ofListing = (value: Value): Value => (asked) => (LISTINGS.has(asked.action) ? value(asked) : undefined)
const LISTINGS: ReadonlySet<string> = new Set<S3Action>([
  's3:ListBucket', 's3:ListBucketVersions', 's3:ListBucketMultipartUploads', 's3:HeadBucket', 's3:GetBucketLocation',
])

/** Names of condition keys do not depend on letter case, not even those of tags. */
const valuesOf = (tags: Tags | undefined, tag?: string): readonly string[] | undefined => {
  const values = Object.entries(tags ?? {}).filter(([key]) => key.toLowerCase() === tag).map(([, value]) => value)
  return values.length === 0 ? undefined : values
}
const requestTags = ({ requestTags: tags, request: { headers } }: Asked): Tags => tags ?? parseTaggingHeader(headers)

/** Only these have an existing object, as on AWS: no PutObject and no DeleteObject. */
const OF_EXISTING: ReadonlySet<string> = new Set<S3Action>([
  's3:GetObject', 's3:GetObjectAttributes', 's3:GetObjectAcl', 's3:PutObjectAcl', 's3:GetObjectTagging', 's3:PutObjectTagging', 's3:DeleteObjectTagging',
])

const VALUES: Record<ConditionKey, Value> = {
  'aws:CurrentTime': ({ request: { now } }) => new Date(now()).toISOString(),
  'aws:EpochTime': ({ request: { now } }) => String(Math.floor(now() / 1000)),
  'aws:SourceIp': ({ request: { clientAddress } }) => clientAddress(),
  'aws:SecureTransport': ({ request: { head } }) => String(head.secure),
  'aws:UserAgent': header('user-agent'),
  'aws:Referer': header('referer'),
  'aws:RequestedRegion': ({ request: { region } }) => region,
  'aws:ResourceAccount': ({ owner }) => accountOf(owner),
  'aws:PrincipalArn': ({ principal }) => principal?.role ?? principal?.arn,
  'aws:PrincipalAccount': ({ principal }) => principal?.account,
  'aws:PrincipalType': ({ principal }) => (principal === null ? 'Anonymous' : principal.role === undefined ? 'User' : 'AssumedRole'),
  'aws:username': ({ request: { authentication: { app } } }) => (app?.roleSession === undefined ? app?.name : undefined),
  'aws:userid': ({ request: { authentication: { app } } }) => userIdOf(app),
  // Only what S3 itself writes has a source (access/deliveries.ts).
  'aws:SourceArn': () => undefined,
  'aws:SourceAccount': () => undefined,
  // Only AssumeRole has these (iam/index.ts).
  'sts:ExternalId': () => undefined,
  'sts:RoleSessionName': () => undefined,
  // As on AWS, only temporary credentials have these.
  'aws:MultiFactorAuthPresent': ({ request: { authentication: { app } } }) =>
    (app?.sourceKey === undefined ? undefined : String(app.mfaMs !== undefined)),
  'aws:MultiFactorAuthAge': ({ request: { authentication: { app }, now } }) =>
    (app?.mfaMs === undefined ? undefined : String(Math.max(0, Math.floor((now() - app.mfaMs) / 1000)))),
  // Only calls of IAM have these (directory/iam/call.ts).
  'iam:PermissionsBoundary': () => undefined,
  'iam:PolicyARN': () => undefined,
  's3:prefix': ofListing(({ prefix }) => prefix),
  's3:delimiter': ofListing(({ request: { query } }) => query.get('delimiter')),
  's3:max-keys': ofListing(({ request: { query } }) => query.get('max-keys')),
  's3:VersionId': ({ versionId }) => (versionId === undefined ? undefined : versionText(versionId)),
  // A node makes buckets in its own region only.
  's3:LocationConstraint': ({ action, request: { region } }) => (action === 's3:CreateBucket' ? region : undefined),
  's3:ResourceAccount': ({ owner }) => accountOf(owner),
  's3:authType': ({ request: { authentication: { authType } } }) => authType ?? undefined,
  's3:signatureversion': ({ request: { authentication: { app, version2 } } }) => (app === null ? undefined : version2 === true ? 'AWS' : 'AWS4-HMAC-SHA256'),
  's3:signatureAge': ({ request: { authentication: { signedMs }, now } }) => (signedMs === null ? undefined : String(Math.max(0, now() - signedMs))),
  's3:if-match': header('if-match'),
  's3:if-none-match': header('if-none-match'),
  's3:ExistingObjectTag/': ({ action, existingTags }, tag) => (OF_EXISTING.has(action) ? valuesOf(existingTags?.(), tag) : undefined),
  's3:RequestObjectTag/': (asked, tag) => valuesOf(requestTags(asked), tag),
  's3:RequestObjectTagKeys': (asked) => Object.keys(requestTags(asked)),
  's3:x-amz-acl': header('x-amz-acl'),
  's3:x-amz-grant-full-control': header('x-amz-grant-full-control'),
  's3:x-amz-grant-read': header('x-amz-grant-read'),
  's3:x-amz-grant-read-acp': header('x-amz-grant-read-acp'),
  's3:x-amz-grant-write': header('x-amz-grant-write'),
  's3:x-amz-grant-write-acp': header('x-amz-grant-write-acp'),
  's3:x-amz-content-sha256': ({ request: { authentication: { payload } } }) => contentSha256(payload),
  's3:x-amz-copy-source': ({ request: { headers } }) => copySource(headers.get('x-amz-copy-source')),
  's3:x-amz-metadata-directive': header('x-amz-metadata-directive'),
  's3:x-amz-object-ownership': header('x-amz-object-ownership'),
  's3:x-amz-server-side-encryption': header('x-amz-server-side-encryption'),
  's3:x-amz-server-side-encryption-aws-kms-key-id': header('x-amz-server-side-encryption-aws-kms-key-id'),
  's3:x-amz-server-side-encryption-customer-algorithm': header('x-amz-server-side-encryption-customer-algorithm'),
  's3:x-amz-storage-class': header('x-amz-storage-class'),
  's3:x-amz-website-redirect-location': header('x-amz-website-redirect-location'),
}

const byLowerKey = new Map(Object.entries(VALUES).map(([key, value]) => [key.toLowerCase(), value]))

/** @param key in lower case */
export function conditionValue(key: string, asked: Asked): readonly string[] | undefined {
  const end = key.indexOf('/') + 1
  const value = byLowerKey.get(end === 0 ? key : key.slice(0, end))?.(asked, key.slice(end))
  return typeof value === 'string' ? [value] : value
}

/** As it was verified, since a presigned URL need not have the header. */
function contentSha256(payload: Payload): string {
  switch (payload.kind) {
    case 'unsigned':
      return UNSIGNED_PAYLOAD
    case 'signed':
      return payload.sha256
    case 'chunked':
      return `STREAMING-${payload.chunked.signed ? 'AWS4-HMAC-SHA256' : 'UNSIGNED'}-PAYLOAD${payload.chunked.trailer ? '-TRAILER' : ''}`
  }
}

/** `bucket/key`, however the client has encoded it. */
function copySource(text: string | undefined): string | undefined {
  if (text === undefined) return undefined
  const { bucket, key } = parseCopySource(text)
  return `${bucket}/${key}`
}
