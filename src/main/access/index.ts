/**
 * Access: may this principal do this action on this resource in this context?
 *
 * Pure: it knows no request, no database and no clock. What a request brings comes as an `AccessRequest`, whose
 * condition values are asked for only where a statement needs them.
 *
 * A tenant is an account, and an app is a user in it (principal.ts). A request is decided by the policies and grants of
 * the user (identity.ts, grants.ts) and the policy of the bucket (bucket-policy.ts). All are compiled into the same
 * statements (policy.ts). ACLs count as policies, too (acl.ts). decide.ts puts the verdicts together.
 *
 * Rules, each with its test in this folder:
 * - An explicit deny wins over any allow.
 * - What nothing allows is denied. Inside the owner's account one side may allow, from another account both must.
 * - A permissions boundary allows nothing. It limits what the policies of its user or role allow.
 * - A grant (`object:read` on `bucket/logs/*`) is a short form of statements. There is no second way to be allowed
 *   something.
 * - A policy with anything that is not understood is refused when it is written, not ignored when it is used.
 * - A variable without a value allows nothing, and does not weaken a deny.
 * - Other accounts never manage a bucket's policy.
 * - A decision takes a bounded number of steps, whatever the patterns and values are (budget.ts). Beyond that, it
 *   denies.
 *
 * To add an action: actions.ts, and grants.ts if a grant shall include it. To add a condition key: condition-keys.ts,
 * and its value in gateway/permissions/condition-values.ts, which does not compile without it.
 *
 * Mind: a policy names an app by its tenant and name. If the app is deleted, a later one of the same name gets what the
 * policy allows.
 */
export { AWS_POLICIES } from './aws-policies.ts'
export { aclPolicy, ALL_USERS, AUTHENTICATED_USERS, isPublicGrant } from './acl.ts'
export { S3_ACTIONS, type S3Action } from './actions.ts'
export { parseBucketPolicy, withPublicAccess, type BucketPolicy } from './bucket-policy.ts'
export { deliveryVerdict, isChosenTarget, mayDeliver, type Delivery } from './deliveries.ts'
export type { ConditionKey } from './condition-keys.ts'
export { deniesBounded, isAllowed, isAllowedSomewhere, isDenied, mayAssumeRole, type Policies } from './decide.ts'
export { ACTIONS, type Action, type Grant } from './grants.ts'
export { identityOf, type Identity, type IdentityDescription } from './identity.ts'
export { compilePolicy, type AccessRequest, parsePolicy, PolicyError, type Policy, type PolicyKind } from './policy.ts'
export { checkNewPolicy } from './policy.ts'
export { invalidDates } from './policy-dates.ts'
export { accountOf, canonicalIdOf, principalOf, userIdOf, type Principal } from './principal.ts'
