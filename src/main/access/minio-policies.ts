/** MinIO's built-in policies, and the translation of its policy documents to IAM's. IAM then validates the result. */
import { isObject } from '../../shared/json/is-object.ts'
import { malformedPolicy } from '../../shared/s3/iam-error.ts'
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
  const own = withoutRepeats(
    listOf(statements)
      .filter((one) => !isAdded(one))
      .flatMap(translateStatement),
  )
  const marked = own.flatMap((one, at) => withBuckets(one, `${ADDED}${at + 1}`))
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
  return text.length <= maxChars ? text : textOf(withoutRepeats(own.flatMap((one) => withBuckets(one, undefined))))
}

/**
 * Returns a stored policy without the statements that `translatePolicy` has added, so that tools read what they have
 * sent. A statement that only has such a Sid stays, so nobody can hide a permission in it.
 */
export function asSent(stored: string): string {
  if (!stored.includes(`"${ADDED}`)) return stored
  const policy = JSON.parse(stored) as Record<string, unknown>
  const sent = { ...policy, Statement: listOf(policy['Statement']).filter((statement) => !isAdded(statement)) }
  return translatePolicy(sent) === stored ? JSON.stringify(sent) : stored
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
  if (!isObject(statement)) return [statement]
  const { Effect, Resource, NotResource, Condition } = statement
  const named = listOf(Resource ?? NotResource)
  const buckets = named
    .map((resource) => (typeof resource === 'string' ? ALL_OBJECTS.exec(resource)?.[1] : undefined))
    .filter((bucket) => bucket !== undefined)
  const added = [...new Set(buckets).difference(new Set(named))]
  if (added.length === 0) return [statement]
  if (Effect === 'Deny') {
    if (Resource === undefined) return [statement]
    if (Sid === undefined) return [{ ...statement, Resource: [...named, ...added] }]
    return [statement, { ...statement, Sid, Resource: added }]
  }
  if (Resource === undefined) return [{ ...statement, NotResource: [...named, ...added] }]
  const Action = listingActionsOf(statement)
  return Action.length === 0 ? [statement] : [statement, { Sid, Effect, Action, Resource: added, Condition }]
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
