/**
 * Combines the policies of a caller and a resource into one decision, by AWS's rules:
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_evaluation-logic.html
 */
import type { AccessRequest, Policy, Verdict } from './policy.ts'
import type { Principal } from './principal.ts'

export interface Policies {
  /** The policy of the principal; null for anonymous requests. */
  identity: Policy | null
  /** The session policy. Temporary credentials can do no more than it allows. @default null */
  session?: Policy | null
  /** The permissions boundary of the principal: its own policies allow no more than this. @default null */
  boundary?: Policy | null
  /** The policy of the bucket, and its ACL as a policy. */
  resource: readonly Policy[]
  /**
   * If true, callers outside the owner's account are always refused (RestrictPublicBuckets).
   * @default false
   */
  ownAccountOnly?: boolean
}

/**
 * Whether the request is allowed. An explicit Deny always wins. In the owner's account, an Allow from the caller's
 * policies or from the resource's policies is enough. A caller from another account needs an Allow from both.
 * @param owner the account that the resource belongs to
 */
export function isAllowed(
  request: AccessRequest,
  owner: string,
  { identity, session = null, boundary = null, resource, ownAccountOnly = false }: Policies,
): boolean {
  const { principal } = request
  const isOwn = principal?.account === owner
  if (!isOwn && (ownAccountOnly || OWNER_ONLY.has(request.action))) return false
  const byBoundary = boundary?.evaluate(request) ?? 'allow'
  const byIdentity = within(byBoundary, identity?.evaluate(request) ?? 'none')
  const bySession = session?.evaluate(request) ?? 'allow'
  const byResource = strongest(resource, request)
  if (byIdentity === 'deny' || bySession !== 'allow' || byResource === 'deny') return false
  if (principal === null) return byResource === 'allow'
  if (boundary !== null && deniesBounded(request, resource)) return false
  if (!isOwn) return byIdentity === 'allow' && byResource !== 'none'
  return (
    byIdentity === 'allow' || (byResource === 'allow' && (byBoundary === 'allow' || allowsDirectly(request, resource)))
  )
}

/**
 * Evaluates all policies, and returns the strongest verdict. From strong to weak: `deny`, `allow`, `account` (an Allow
 * that names only the caller's account), `none`.
 */
function strongest(policies: readonly Policy[], request: AccessRequest): Verdict {
  let result: Verdict = 'none'
  for (const policy of policies) {
    const verdict = policy.evaluate(request)
    if (verdict === 'deny') return 'deny'
    if (verdict === 'allow' || result === 'none') result = verdict
  }
  return result
}

/** Returns a copy of the request with another principal. */
const askedBy = (principal: Principal, request: AccessRequest): AccessRequest => ({
  principal,
  action: request.action,
  resource: request.resource,
  withholdsAnyCase: request.withholdsAnyCase,
  values: (key) => request.values(key),
})

/**
 * Combines the verdict of a principal's own policies with the verdict of its permissions boundary. The result is
 * `allow` only if both allow.
 */
const within = (byBoundary: Verdict, byIdentity: Verdict): Verdict =>
  byBoundary === 'allow' || byIdentity === 'deny' ? byIdentity : byBoundary

/**
 * Whether a resource policy allows the user or session itself, and not just its role. Within one account, a permissions
 * boundary does not limit such an Allow. It does limit an Allow that names the role.
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/access_policies_boundaries.html
 */
function allowsDirectly(request: AccessRequest, resource: readonly Policy[]): boolean {
  const { account, arn } = request.principal!
  return resource.some((policy) => policy.evaluate(askedBy({ account, arn }, request)) === 'allow')
}

/**
 * Whether a resource policy denies the request to a principal that has a permissions boundary. As on AWS, a Deny with
 * `NotPrincipal` applies to such a principal even if `NotPrincipal` lists it.
 */
export const deniesBounded = (request: AccessRequest, resource: readonly Policy[]): boolean =>
  resource.some((policy) => policy.evaluate(askedBy(NAMED_NOWHERE, request)) === 'deny')

const NAMED_NOWHERE: Principal = { account: '', arn: '' }

/**
 * Whether the principal may assume a role. The role's trust policy must always allow it. If the trust policy names only
 * the principal's account, one of the principal's own policies must allow it as well. For an identity provider, only
 * the trust policy counts, because a provider has no policies of its own.
 */
export function mayAssumeRole(
  request: AccessRequest,
  owner: string,
  { identity, session = null, boundary = null }: Omit<Policies, 'resource'>,
  trust: Policy,
): boolean {
  const { principal } = request
  if (principal === null) return false
  const byTrust = trust.evaluate(request)
  const byBoundary = boundary?.evaluate(request) ?? 'allow'
  const byIdentity = within(byBoundary, identity?.evaluate(request) ?? 'none')
  if (
    (byTrust !== 'allow' && byTrust !== 'account') ||
    byIdentity === 'deny' ||
    (session?.evaluate(request) ?? 'allow') !== 'allow'
  )
    return false
  if (byIdentity === 'allow') return true
  const isOwn = principal.account === owner || principal.account === ''
  return byTrust === 'allow' && isOwn && (byBoundary === 'allow' || allowsDirectly(request, [trust]))
}

/**
 * Whether these policies can allow the action on any resource at all. This is an early check for requests that name
 * their resources in the body: if it fails, the request is refused before the body is read. If it passes, the caller
 * must still check each resource with `isAllowed`.
 */
export function isAllowedSomewhere(
  { principal, action }: Pick<AccessRequest, 'principal' | 'action'>,
  owner: string,
  { identity, resource, ownAccountOnly = false }: Policies,
): boolean {
  if (ownAccountOnly && principal?.account !== owner) return false
  const byIdentity = identity?.allowsSomewhere(action) === true
  const byResource = resource.some((policy) => policy.allowsSomewhere(action, principal))
  if (principal === null) return byResource
  return principal.account === owner ? byIdentity || byResource : byIdentity && byResource
}

/** Only the bucket's own account may do these actions. As on S3, no policy can allow them to another account. */
const OWNER_ONLY: ReadonlySet<string> = new Set([
  's3:GetBucketPolicy',
  's3:PutBucketPolicy',
  's3:DeleteBucketPolicy',
  's3:GetBucketPolicyStatus',
  's3:GetBucketPublicAccessBlock',
  's3:PutBucketPublicAccessBlock',
])

/** Whether a policy denies the request explicitly. */
export const isDenied = (request: AccessRequest, { identity, session, boundary, resource }: Policies): boolean =>
  [identity, session, boundary, ...resource].some((policy) => policy?.evaluate(request) === 'deny')
