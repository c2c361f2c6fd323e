/**
 * Parses and evaluates policies in AWS's policy language. A policy is compiled once, so that checking a request takes
 * only a few comparisons. https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_grammar.html
 */
import { placeOfJsonError } from '../../shared/json/error-place.ts'
import { INCLUDED_IN, WITHOUT_VERSION } from './actions.ts'
import { BudgetExceeded } from './budget.ts'
import { isConditionKey } from './condition-keys.ts'
import { condition, type Condition } from './conditions.ts'
import { pattern, type Matcher, type PatternOptions, type Values } from './pattern.ts'
import { invalidDates } from './policy-dates.ts'
import type { Principal } from './principal.ts'

/** The input of a policy evaluation: who wants to do which action on which resource. */
export interface AccessRequest {
  /** Who sends the request, or null if the request is anonymous. */
  principal: Principal | null
  /** The action with its service prefix, such as `s3:GetObject`. */
  action: string
  /** `arn:aws:s3:::bucket` or `arn:aws:s3:::bucket/key`. */
  resource: string
  /** If true, the `Resource` of a Deny and the `NotResource` of an Allow ignore case. */
  withholdsAnyCase?: boolean
  values: Values
}

/**
 * The result of evaluating one policy. `none` means that no statement matches. `account` means that an Allow names only
 * the principal's account, so one of the principal's own policies must allow the request as well.
 */
export type Verdict = 'allow' | 'account' | 'deny' | 'none'

export interface Policy {
  evaluate(request: AccessRequest): Verdict
  /**
   * Whether any statement allows this action on anything.
   * @param principal who asks; null is anonymous. Without it, the statements for all principals count.
   */
  allowsSomewhere(action: string, principal?: Principal | null): boolean
}

/** A compiled policy takes up to this many bytes of memory for each character of its text. */
export const COMPILED_BYTES_PER_CHAR = 70

/** The error for an invalid policy. Its message is shown to the author of the policy. */
export class PolicyError extends Error {}

/**
 * Where a policy is attached. A `trust` policy belongs to a role, and says who may assume that role. Its resource is
 * the role itself.
 */
export type PolicyKind = 'identity' | 'bucket' | 'trust'

interface Statement {
  effect: 'Allow' | 'Deny'
  principals: ((principal: Principal | null) => 'principal' | 'account' | null) | null
  actions: Matcher
  resources: (request: AccessRequest) => boolean
  conditions: Condition[]
}

/**
 * Makes a policy from compiled statements. An evaluation that uses too much CPU throws BudgetExceeded (budget.ts). The
 * methods catch it directly, because they run for every request and `withinBudget` would allocate a closure each time.
 */
function policyOf(statements: readonly Statement[]): Policy {
  return {
    evaluate(request) {
      try {
        return verdictOf(statements, request)
      } catch (error) {
        // The evaluation has exceeded its CPU limit (budget.ts). Deny the request, because one of the statements that
        // were not evaluated might be a Deny.
        if (error instanceof BudgetExceeded) return 'deny'
        throw error
      }
    },
    allowsSomewhere(action, principal) {
      const context = { values: noValues }
      try {
        for (const { effect, actions, principals } of statements) {
          if (effect !== 'Allow' || !actions(action, context)) continue
          if (principal === undefined || principals === null || principals(principal) !== null) return true
        }
      } catch (error) {
        if (!(error instanceof BudgetExceeded)) throw error
      }
      return false
    },
  }
}

function verdictOf(statements: readonly Statement[], request: AccessRequest): Verdict {
  let verdict: Verdict = 'none'
  for (const statement of statements) {
    // Once the request is allowed, only a Deny can change the verdict. So skip further Allow statements.
    if (statement.effect === 'Allow' && verdict === 'allow') continue
    const match = matchOf(statement, request)
    if (match === null) continue
    if (statement.effect === 'Deny') return 'deny'
    verdict = match === 'principal' ? 'allow' : 'account'
  }
  return verdict
}

function matchOf(
  { principals, actions, resources, conditions }: Statement,
  request: AccessRequest,
): 'principal' | 'account' | null {
  if (!actions(request.action, request)) return null
  const match = principals === null ? 'principal' : principals(request.principal)
  if (match === null || !resources(request)) return null
  for (const holds of conditions) if (!holds(request)) return null
  return match
}

const VERSIONS = ['2012-10-17', '2008-10-17']
const ROOT_FIELDS = new Set(['Version', 'Id', 'Statement'])
const FIELDS = new Set([
  'Sid',
  'Effect',
  'Principal',
  'NotPrincipal',
  'Action',
  'NotAction',
  'Resource',
  'NotResource',
  'Condition',
])

/** Parses and compiles the JSON text of a policy. @throws PolicyError */
export function parsePolicy(document: string, kind: PolicyKind): Policy {
  try {
    return compilePolicy(JSON.parse(document), kind)
  } catch (error) {
    if (error instanceof SyntaxError)
      throw new PolicyError(`Policies must be valid JSON and the first byte must be '{'${placeOfJsonError(document)}`)
    throw error
  }
}

/** Checks a policy before it is stored. @throws PolicyError */
export function checkNewPolicy(document: string, kind: PolicyKind): void {
  parsePolicy(document, kind)
  const [invalid] = invalidDates(document)
  if (invalid !== undefined) throw new PolicyError(`${invalid} is not a date`)
}

/** Compiles a policy whose JSON is already parsed. @throws PolicyError */
export function compilePolicy(root: unknown, kind: PolicyKind): Policy {
  const { Version: version = '2008-10-17', Statement: statements } = fieldsOf(root, ROOT_FIELDS, 'the policy')
  if (!VERSIONS.includes(version as string))
    throw new PolicyError(`The policy must contain a valid version string: ${VERSIONS.join(' or ')}`)
  if (statements === undefined) throw new PolicyError('Missing required field Statement')
  return policyOf(
    listOf(statements).map((one) => statementOf(fieldsOf(one, FIELDS, 'a statement'), kind, version === '2012-10-17')),
  )
}

export type Fields = Readonly<Record<string, unknown>>

function statementOf(fields: Fields, kind: PolicyKind, variables: boolean): Statement {
  const effect = fields['Effect']
  if (effect !== 'Allow' && effect !== 'Deny') throw new PolicyError('Effect must be Allow or Deny')
  const principal = oneOf(fields, 'Principal', kind !== 'identity')
  if (kind === 'identity' && principal !== null)
    throw new PolicyError('A policy of an identity must not have a Principal: it always applies to that identity')
  if (principal?.not === true && effect === 'Allow')
    throw new PolicyError('NotPrincipal is for Deny alone: with Allow it would let in everybody else')
  if (typeof (fields['Sid'] ?? '') !== 'string') throw new PolicyError('Invalid policy syntax: Sid must be a text')
  const action = oneOf(fields, 'Action', true)!
  const resource = oneOf(fields, 'Resource', kind !== 'trust')
  if (kind === 'trust' && resource !== null) throw new PolicyError('Has prohibited field Resource')
  return {
    effect,
    principals: principal === null ? null : principalsOf(principal.value, principal.not),
    actions: actionsOf(textsOf(action.value, 'Action'), action.not, effect),
    resources:
      resource === null
        ? () => true
        : resourcesOf(textsOf(resource.value, 'Resource'), resource.not, effect, {
            variables,
            noValueMatches: resource.not && effect === 'Allow',
          }),
    conditions: conditionsOf(fields['Condition'], variables, effect, kind),
  }
}

/** Reads a field or its negated form, such as `Action` or `NotAction`. A statement cannot have both. */
function oneOf(fields: Fields, name: string, required: boolean): { value: unknown; not: boolean } | null {
  const [value, opposite] = [fields[name], fields[`Not${name}`]]
  if (value !== undefined && opposite !== undefined)
    throw new PolicyError(`A statement has ${name} or Not${name}, not both`)
  if (value === undefined && opposite === undefined) {
    if (required) throw new PolicyError(`Missing required field ${name}`)
    return null
  }
  return { value: value ?? opposite, not: value === undefined }
}

/** Compiles the `Action` or `NotAction` of a statement. Names of actions are case-insensitive. */
function actionsOf(names: readonly string[], not: boolean, effect: Statement['effect']): Matcher {
  for (const name of names)
    if (!/^(\*|[\w-]+:[\w*?-]+)$/.test(name)) throw new PolicyError(`Policy has invalid action: ${name}`)
  const matchers = names.map((name) => pattern(name, { variables: false, ignoreCase: true }))
  const known = new Map<string, boolean>()
  const withholdsNamed = effect === 'Deny' ? !not : not
  const match: Matcher = (action, context) => {
    const current = withholdsNamed ? WITHOUT_VERSION.get(action) : undefined
    const names = (current === undefined ? [action] : [action, current])
      .flatMap((name) => [name, INCLUDED_IN.get(name) ?? name])
      .map((name) => name.toLowerCase())
    const matches = matchers.some((one) => names.some((name) => one(name, context))) !== not
    if (known.size < MOST_KNOWN_ACTIONS) known.set(action, matches)
    return matches
  }
  return (action, context) => known.get(action) ?? match(action, context)
}

/**
 * Each statement caches which action names it matches. This is the maximum size of that cache. All of Anvil's actions
 * fit, but a policy simulation may ask about arbitrary names, so the cache needs a limit.
 */
const MOST_KNOWN_ACTIONS = 256

const noValues: Values = () => undefined

function resourcesOf(
  names: readonly string[],
  not: boolean,
  effect: Statement['effect'],
  options: PatternOptions,
): Statement['resources'] {
  for (const name of names)
    if (name !== '*' && !/^arn:([^:]*:){4}./.test(name)) throw new PolicyError(`Policy has invalid resource: ${name}`)
  const matchers = names.map((name) => checked(() => pattern(name, options)))
  const withholdsNamed = effect === 'Deny' ? !not : not
  return (request) => {
    for (const matches of matchers) if (matches(request.resource, request)) return !not
    if (!withholdsNamed || request.withholdsAnyCase !== true) return not
    // Such requests are rare, so their patterns are not kept.
    const resource = request.resource.toLowerCase()
    return names.some((name) => pattern(name, { ...options, ignoreCase: true })(resource, request)) !== not
  }
}

const ACCOUNT = /^\d{12}$/
const ROOT = /^arn:aws:iam::(\d{12}):root$/
const NAMED = /^arn:aws:(?:iam|sts)::\d{12}:[\w-]+\/[^*?]+$/

function principalsOf(value: unknown, not: boolean): Exclude<Statement['principals'], null> {
  const byKind =
    value === '*'
      ? { AWS: '*' }
      : fieldsOf(value, new Set(['AWS', 'CanonicalUser', 'Federated', 'Service']), 'Principal')
  if (byKind['CanonicalUser'] !== undefined)
    throw new PolicyError('Invalid principal in policy: name the account by its number, not by its canonical id')
  const names = new Set<string>()
  const accounts = new Set<string>()
  // `Service` names a service that writes logs or inventories (deliveries.ts). `Federated` names an identity provider
  // whose users may assume a role.
  for (const name of [...listOf(byKind['Service']), ...listOf(byKind['Federated'])])
    if (typeof name === 'string' && /^[\w.:/-]+$/.test(name)) names.add(name)
  for (const name of byKind['AWS'] === undefined ? [] : textsOf(byKind['AWS'], 'Principal')) {
    const account = ACCOUNT.test(name) ? name : ROOT.exec(name)?.[1]
    if (account !== undefined) accounts.add(account)
    else if (name === '*' || NAMED.test(name)) names.add(name)
    else throw new PolicyError(`Invalid principal in policy: ${name}`)
  }
  return (principal) => {
    const named =
      names.has('*') ||
      (principal !== null && (names.has(principal.arn) || (principal.role !== undefined && names.has(principal.role))))
    const ofAccount = principal !== null && accounts.has(principal.account)
    // In NotPrincipal, naming an account exempts only its root user, and not its other users.
    if (not) return named || (ofAccount && principal.isRoot === true) ? null : 'principal'
    return named ? 'principal' : ofAccount ? 'account' : null
  }
}

/** Matches condition keys that name a claim of an OpenID Connect token, such as `id.example.org/realms/main:sub`. */
const CLAIM = /^(?!(?:aws|s3|sts|iam):)\S+:[\w-]+$/i

function conditionsOf(value: unknown, variables: boolean, effect: Statement['effect'], kind: PolicyKind): Condition[] {
  if (value === undefined) return []
  return Object.entries(fieldsOf(value, null, 'Condition')).flatMap(([operator, keys]) =>
    Object.entries(fieldsOf(keys, null, operator)).map(([key, wanted]) => {
      if (!isConditionKey(key) && !(kind === 'trust' && CLAIM.test(key)))
        throw new PolicyError(`Policy has an invalid condition key, or one that Anvil has no value for: ${key}`)
      return checked(() => condition(operator, key, textsOf(wanted, key), { variables, effect }))
    }),
  )
}

/**
 * Checks that a JSON value is an object, and returns it. @param known the allowed field names, or null to allow any
 * @throws PolicyError if the value is not an object, or has an unknown field
 */
function fieldsOf(value: unknown, known: ReadonlySet<string> | null, what: string): Fields {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new PolicyError(`Invalid policy syntax: ${what} must be an object`)
  const unknown = known === null ? undefined : Object.keys(value).find((name) => !known.has(name))
  if (unknown !== undefined) throw new PolicyError(`Invalid policy syntax: ${what} has no field ${unknown}`)
  return value as Fields
}

export const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : value === undefined ? [] : [value])

/** Reads a value that is a string or a list of strings. Numbers and booleans are converted to strings. */
export function textsOf(value: unknown, what: string): string[] {
  const all = listOf(value)
  if (all.length === 0 || !all.every((one) => ['string', 'number', 'boolean'].includes(typeof one)))
    throw new PolicyError(`Invalid policy syntax: ${what} must be a text or a list of texts`)
  return all.map(String)
}

function checked<T>(compile: () => T): T {
  try {
    return compile()
  } catch (error) {
    throw new PolicyError(`Invalid policy syntax: ${(error as Error).message}`)
  }
}
