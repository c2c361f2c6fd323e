/**
 * Turns the description of a caller into a principal and compiled policies. The result is cached for each description
 * object. So the policies are compiled again only when the caller is reloaded from the global database.
 */
import { AWS_POLICIES } from './aws-policies.ts'
import { policyOfGrants, type Grant } from './grants.ts'
import { parsePolicy, type Policy } from './policy.ts'
import { principalOf, type Principal, type PrincipalNames } from './principal.ts'

export interface IdentityDescription extends PrincipalNames {
  grants: readonly Grant[]
  /** The policies of the user and of its groups: documents, and ARNs of `AWS_POLICIES`. */
  policies?: readonly string[]
  /** The permissions boundary: a document, or an ARN of `AWS_POLICIES`. */
  boundary?: string | undefined
  /** A root user may do everything in IAM. */
  root?: boolean
  /**
   * For temporary credentials: the user or role whose permissions the credentials have. All sessions of that user or
   * role share its compiled policies.
   */
  base?: IdentityDescription
  /**
   * For temporary credentials: the session policies, which restrict the credentials further. If there are any, one of
   * them must allow the request, in addition to the policies of the user or role.
   */
  sessionPolicies?: readonly string[]
  /** The policy of the access key. It must allow the request as well. */
  keyPolicy?: string
}

export interface Identity {
  principal: Principal
  policy: Policy
  /** The session policies and the policy of the access key, combined into one. It is null if there are none. */
  session: Policy | null
  /** The permissions boundary, or null if there is none. */
  boundary: Policy | null
}

const compiled = new WeakMap<IdentityDescription, Identity>()

/**
 * Returns the principal and the compiled policies of a caller. The result is cached.
 *
 * @throws PolicyError if this version of Anvil cannot parse one of the caller's policies
 */
export function identityOf(caller: IdentityDescription): Identity {
  let identity = compiled.get(caller)
  if (identity === undefined) {
    const { base } = caller
    const { policy, boundary } =
      base === undefined ? { policy: policyOf(caller), boundary: boundaryOf(caller) } : identityOf(base)
    const principal = (base ?? caller).root === true ? { ...principalOf(caller), isRoot: true } : principalOf(caller)
    compiled.set(caller, (identity = { principal, policy, session: limitsOf(caller), boundary }))
  }
  return identity
}

function policyOf({ grants, policies = [], root = false }: IdentityDescription): Policy {
  const ofGrants = grants.length > 0 || policies.length === 0 ? [policyOfGrants(grants)] : []
  return allOf([...ofGrants, ...[...(root ? [ROOT] : []), ...policies].map(policyOfText)])
}

function limitsOf(caller: IdentityDescription): Policy | null {
  const { sessionPolicies = [] } = caller
  const { keyPolicy } = caller.base ?? caller
  const session = sessionPolicies.length === 0 ? null : allOf(sessionPolicies.map(policyOfText))
  if (keyPolicy === undefined) return session
  return session === null ? policyOfText(keyPolicy) : intersectionOf([session, policyOfText(keyPolicy)])
}

/** Combines policies. A request is allowed only if each of them allows it. */
const intersectionOf = (policies: readonly Policy[]): Policy => ({
  evaluate(request) {
    const verdicts = policies.map((policy) => policy.evaluate(request))
    if (verdicts.includes('deny')) return 'deny'
    return verdicts.every((verdict) => verdict === 'allow') ? 'allow' : 'none'
  },
  allowsSomewhere: (action) => policies.every((policy) => policy.allowsSomewhere(action)),
})

const boundaryOf = ({ boundary }: IdentityDescription): Policy | null =>
  boundary === undefined ? null : policyOfText(boundary)

const ROOT = JSON.stringify({
  Version: '2012-10-17',
  Statement: { Effect: 'Allow', Action: ['iam:*', 'sts:*', 'anvil:*'], Resource: '*' },
})

const policyOfText = (text: string): Policy => parsePolicy(AWS_POLICIES.get(text) ?? text, 'identity')

/** Combines policies. A request is allowed if one policy allows it and none denies it. */
function allOf(policies: readonly Policy[]): Policy {
  if (policies.length === 1) return policies[0]!
  return {
    evaluate(request) {
      let allowed = false
      for (const policy of policies) {
        const verdict = policy.evaluate(request)
        if (verdict === 'deny') return 'deny'
        allowed ||= verdict === 'allow'
      }
      return allowed ? 'allow' : 'none'
    },
    allowsSomewhere: (action) => policies.some((policy) => policy.allowsSomewhere(action)),
  }
}
