/** Limits a caller by the session policy of its bearer token. */
import { AnvilError } from '../../../shared/errors.ts'
import { MAX_INLINE_SESSION_POLICY_CHARS } from '../../../shared/limits.ts'
import { checkNewPolicy, PolicyError } from '../../access/index.ts'
import type { Caller } from '../../directory/contract.ts'

/** @throws AnvilError InvalidArgument if this caller cannot have this policy */
export function narrowed(caller: Caller, policy: string): Caller {
  // Session policies add up. So a second policy would widen a session that has one already.
  if ((caller.sessionPolicies ?? []).length > 0)
    throw refused('These temporary credentials have a session policy already, so their token cannot have one.')
  if (policy.replace(/\s/g, '').length > MAX_INLINE_SESSION_POLICY_CHARS)
    throw refused(`The policy of the token is longer than ${MAX_INLINE_SESSION_POLICY_CHARS} characters.`)
  try {
    checkNewPolicy(policy, 'identity')
  } catch (error) {
    throw error instanceof PolicyError ? refused(`The policy of the token is not valid: ${error.message}`) : error
  }
  return { ...caller, base: caller.base ?? caller, sessionPolicies: [policy] }
}

const refused = (message: string): AnvilError => new AnvilError('InvalidArgument', message)
