/** MinIO's built-in policies, and the translation of its policy documents to IAM's. IAM then validates the result. */
import { isDeepStrictEqual } from 'node:util'
import { isObject } from '../../shared/json/is-object.ts'
import { IamError, malformedPolicy } from '../../shared/s3/iam-error.ts'
import { listOf, parsePolicy, PolicyError } from './policy.ts'

const VERSION = '2012-10-17'
/** The actions that stand for MinIO's `admin:*`. `anvil:*` has an effect only in the tenant of the operators. */
const ADMIN_ACTIONS = ['iam:*', 'anvil:*']
/** A policy has no deeper values than the list of a condition. Much deeper JSON would overflow the stack. */
const MAX_DEPTH = 8
/** Matches `arn:aws:s3:::BUCKET/*`, and captures the ARN of the bucket. */
const ALL_OBJECTS = /^(arn:aws:s3:::[^/]+)\/\*$/
/** The start of the Sid of each statement that the translation adds for a bucket. */
const ADDED = 'AnvilAdded'
/** The Sid of the statement that takes over the admin actions of a statement that also has other actions. */
const SPLIT = 'AnvilAdmin'
/** The start of the Sid of a changed statement. JSON follows, with the sent values of the changed fields. */
const CHANGED = 'AnvilChanged'
const CHANGEABLE_FIELDS = ['Sid', 'Action', 'Resource', 'NotResource']
/** The actions that a client needs to find a bucket and its keys. */
const LISTING_ACTIONS = [
  's3:GetBucketLocation',
  's3:ListAllMyBuckets',
  's3:ListBucket',
  's3:ListBucketMultipartUploads',
  's3:ListBucketVersions',
  's3:ListenBucketNotification',
]

export const documentOf = (...Statement: object[]): string => JSON.stringify({ Version: VERSION, Statement })

const onBuckets = (...Action: string[]): object => ({ Effect: 'Allow', Action, Resource: ['arn:aws:s3:::*'] })

/** A tenant gets each of these as a managed policy when it first attaches it. */
export const BUILT_IN: ReadonlyMap<string, string> = new Map([
  ['readonly', documentOf(onBuckets('s3:GetBucketLocation', 's3:GetObject'))],
  ['readwrite', documentOf(onBuckets('s3:*'))],
  ['writeonly', documentOf(onBuckets('s3:PutObject'))],
  ['consoleAdmin', documentOf({ Effect: 'Allow', Action: ADMIN_ACTIONS, Resource: ['*'] }, onBuckets('s3:*'))],
])

/**
 * Returns the text of the IAM policy.
 * @param maxChars a longer text gets a shorter form, which `asSent` cannot reverse
 * @throws IamError MalformedPolicyDocument
 */
export function translatePolicy(policy: Readonly<Record<string, unknown>>, maxChars = Infinity): string {
  if (isDeeperThan(MAX_DEPTH, policy)) throw malformedPolicy('The policy is nested too deeply.')
  const { Version: version, ID: id, Statement: statements, ...rest } = policy
  // A policy that was read through IAM already has the added statements.
  const sent = listOf(statements).filter((one) => !isAdded(one))
  const marked = withoutRepeats(sent.flatMap(translateReversibly)).flatMap((one, at) =>
    withBuckets(one, `${ADDED}${at + 1}`),
  )
  if (withoutRepeats([...marked, ...listOf(statements).filter(isAdded)]).length > marked.length)
    throw malformedPolicy(`A Sid must not begin with ${ADDED}.`)
  const textOf = (translated: unknown[]): string =>
    JSON.stringify({
      // Without a version, IAM would take `${aws:username}` as plain text.
      Version: (version ?? '') === '' ? VERSION : version,
      Id: id,
      ...rest,
      Statement: statements === undefined ? undefined : translated,
    })
  const text = textOf(marked)
  if (text.length <= maxChars) return text
  return textOf(withoutRepeats(sent.flatMap(translateStatement).flatMap((one) => withBuckets(one, undefined))))
}

/**
 * Reverses `translatePolicy`, so that tools read what they have sent. The result must translate to the stored policy
 * again. Otherwise the stored one is returned, so nobody can hide a permission behind the Sid of a translated statement.
 */
export function asSent(stored: string): string {
  if (!/"(Anvil|Id")/.test(stored)) return stored
  const policy = JSON.parse(stored) as Record<string, unknown>
  const { Version, Id: ID, Statement } = policy
  const own = listOf(Statement).filter((one) => !isAdded(one) && !(isObject(one) && one['Sid'] === SPLIT))
  try {
    const sent = { Version, ID, Statement: own.map(withSentFields) }
    return isDeepStrictEqual(JSON.parse(translatePolicy(sent)), policy) ? JSON.stringify(sent) : stored
  } catch (error) {
    // The policy was written through IAM, with a Sid that only looks like one of the translation.
    if (error instanceof SyntaxError || error instanceof IamError) return stored
    throw error
  }
}

/** Like `translateStatement`, but the Sids say what `asSent` must reverse. */
function translateReversibly(sent: unknown): unknown[] {
  const translated = translateStatement(sent).map(withExceptedBuckets)
  const own = translated.at(-1)
  if (!isObject(sent) || !isObject(own)) return translated
  const changed = CHANGEABLE_FIELDS.filter((name) => !isDeepStrictEqual(own[name], sent[name]))
  if (changed.length === 0) return translated
  const fields = Object.fromEntries(['Sid', ...changed].map((name) => [name, sent[name] ?? null]))
  return [
    ...translated.slice(0, -1).map((admin) => ({ Sid: SPLIT, ...(admin as object) })),
    { ...own, Sid: CHANGED + JSON.stringify(fields) },
  ]
}

/** Gives a changed statement the fields back that its Sid has. null stands for a field that was not sent. */
function withSentFields(statement: unknown): unknown {
  if (!isObject(statement) || !String(statement['Sid']).startsWith(CHANGED)) return statement
  const fields = JSON.parse(String(statement['Sid']).slice(CHANGED.length)) as object
  return Object.fromEntries(Object.entries({ ...statement, ...fields }).filter(([, value]) => value !== null))
}

const isAdded = (statement: unknown): boolean =>
  isObject(statement) && new RegExp(`^${ADDED}\\d+$`).test(String(statement['Sid']))

function translateStatement(statement: unknown): unknown[] {
  if (!isObject(statement)) return [statement]
  // MinIO ignores the principal in a user's policy. People often copy it from a bucket policy.
  const { Principal: _, ...own } = statement
  if (listOf(own['NotAction']).some(isAdminAction))
    throw malformedPolicy('NotAction cannot name admin actions. Use Action with Deny.')
  const actions = listOf(own['Action'])
  // IAM's actions do not match MinIO's one by one. So only `admin:*` allows them, and any admin action denies them all.
  const standsForAdmin = own['Effect'] === 'Deny' ? isAdminAction : (action: unknown) => action === 'admin:*'
  const others = actions.filter((action) => !standsForAdmin(action))
  // MinIO's admin and KMS actions need no resource.
  const needsNoResource = own['NotResource'] === undefined && others.length > 0 && others.every(isServerAction)
  const kept = needsNoResource ? { ...own, Resource: '*' } : own
  if (others.length === actions.length) return [kept]
  const admin = { Effect: own['Effect'], Action: ADMIN_ACTIONS, Resource: '*', Condition: own['Condition'] }
  return others.length === 0 ? [admin] : [admin, { ...kept, Action: others }]
}

/**
 * In MinIO, the resource `BUCKET/*` also matches the bucket itself. So a Deny or an exception gets the bucket too. An
 * Allow gets only the listing of the bucket, because its author may not know that MinIO also allows changing it.
 */
function withBuckets(statement: unknown, Sid: string | undefined): unknown[] {
  if (!isObject(statement) || statement['Resource'] === undefined) return [withExceptedBuckets(statement)]
  const { Effect, Resource, Condition } = statement
  const added = bucketsBehind(Resource)
  if (added.length === 0) return [statement]
  if (Effect === 'Deny') {
    if (Sid === undefined) return [{ ...statement, Resource: [...listOf(Resource), ...added] }]
    return [statement, { ...statement, Sid, Resource: added }]
  }
  const Action = listingActionsOf(statement)
  return Action.length === 0 ? [statement] : [statement, { Sid, Effect, Action, Resource: added, Condition }]
}

/** Adds the buckets to the exceptions of an Allow. */
function withExceptedBuckets(statement: unknown): unknown {
  if (!isObject(statement) || statement['Effect'] === 'Deny') return statement
  const added = bucketsBehind(statement['NotResource'])
  return added.length === 0 ? statement : { ...statement, NotResource: [...listOf(statement['NotResource']), ...added] }
}

/** The ARNs of the buckets that the resources name only as `BUCKET/*`. */
function bucketsBehind(resources: unknown): string[] {
  const named = listOf(resources)
  const buckets = named
    .map((resource) => (typeof resource === 'string' ? ALL_OBJECTS.exec(resource)?.[1] : undefined))
    .filter((bucket) => bucket !== undefined)
  return [...new Set(buckets).difference(new Set(named))]
}

function listingActionsOf({ Action, NotAction }: Record<string, unknown>): string[] {
  try {
    const policy = parsePolicy(documentOf({ Effect: 'Allow', Action, NotAction, Resource: '*' }), 'identity')
    return LISTING_ACTIONS.filter((action) => policy.allowsSomewhere(action))
  } catch (error) {
    throw error instanceof PolicyError ? malformedPolicy(error.message) : error
  }
}

/** Several statements with admin actions can have the same translation. */
const withoutRepeats = (statements: unknown[]): unknown[] => [
  ...new Map(statements.map((statement) => [JSON.stringify(statement), statement])).values(),
]

const isAdminAction = (action: unknown): boolean => typeof action === 'string' && /^admin:/i.test(action)

const isServerAction = (action: unknown): boolean => typeof action === 'string' && /^(admin|kms):/i.test(action)

const isDeeperThan = (depth: number, value: unknown): boolean =>
  typeof value === 'object' &&
  value !== null &&
  (depth === 0 || Object.values(value).some((inner) => isDeeperThan(depth - 1, inner)))
