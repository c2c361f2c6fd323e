/**
 * The operations of STS, which issue temporary credentials.
 * https://docs.aws.amazon.com/STS/latest/APIReference/API_AssumeRole.html and related operations
 */
import { iamAccessDenied, IamError, validationError } from '../../../shared/s3/iam-error.ts'
import { MAX_INLINE_SESSION_POLICY_CHARS, MAX_SESSION_POLICY_CHARS } from '../../../shared/limits.ts'
import { translatePolicy } from '../../access/minio-policies.ts'
import type { IamCaller, IamResult, SessionOrigin } from '../contract.ts'
import { makeSession, type SessionClaims } from '../sessions.ts'
import { IDENTITY_COLUMNS, type IamCall, type IamOperation, type IdentityRow } from './call.ts'
import { findPolicy, policyDocument } from './managed-policies.ts'
import { providerArn } from './oidc-providers.ts'
import { maxSecondsOf } from './roles.ts'

const HOUR = 3600
const MAX_POLICIES = 10
const SESSION_NAME = /^[\w+=,.@-]{2,64}$/

/**
 * The policy that limits credentials from GetSessionToken if no MFA code was given. As on AWS, such credentials cannot
 * call IAM. Otherwise, temporary credentials could create a permanent key.
 */
const SESSION_OF_USER = JSON.stringify({
  Version: '2012-10-17',
  Statement: { Effect: 'Allow', Action: ['s3:*', 'sts:*'], Resource: '*' },
})

/** Keeps a session policy from allowing more than SESSION_OF_USER does. */
const ONLY_S3_AND_STS = JSON.stringify({
  Version: '2012-10-17',
  Statement: { Effect: 'Deny', NotAction: ['s3:*', 'sts:*'], Resource: '*' },
})

export const stsOperations: Record<string, IamOperation> = {
  async GetSessionToken(call) {
    const { isSession } = call.caller
    if (isSession) throw iamAccessDenied('Cannot call GetSessionToken with session credentials')
    const seconds = call.seconds('DurationSeconds', 900, 36 * HOUR) ?? 12 * HOUR
    const policies = call.mfaMs === null ? [SESSION_OF_USER] : []
    return { Credentials: credentials(call, { ...sourceOf(call), roleId: '', roleSession: '', policies }, seconds) }
  },
  async AssumeRole(call) {
    if (await namesNoRole(call)) return ownCredentials(call)
    const { arn, isSession } = call.caller
    const { role, account, roleArn } = await namedRole(call)
    const roleSession = call.required('RoleSessionName', SESSION_NAME)
    const externalId = call.optional('ExternalId', /^[\w+=,.@:/-]{2,1224}$/)
    const values = {
      'sts:rolesessionname': [roleSession],
      ...(externalId === undefined ? {} : { 'sts:externalid': [externalId] }),
      ...(call.mfaMs === null ? {} : { 'aws:multifactorauthpresent': ['true'], 'aws:multifactorauthage': ['0'] }),
    }
    // A missing role gives the same error, so that a caller without permission cannot tell whether the role exists.
    if (
      role?.settings.trust === undefined ||
      !call.caller.mayAssume({ arn: roleArn, account, trust: role.settings.trust }, values)
    ) {
      throw iamAccessDenied(`User: ${arn} is not authorized to perform: sts:AssumeRole on resource: ${roleArn}`)
    }
    return roleCredentials(
      call,
      role,
      roleArn,
      { ...sourceOf(call), roleSession },
      isSession ? HOUR : maxSecondsOf(role),
    )
  },
  async AssumeRoleWithWebIdentity(call) {
    const { issuer, subject, audience, values } = call.webIdentity!
    const { role, account, roleArn } = await namedRole(call)
    const roleSession = call.required('RoleSessionName', SESSION_NAME)
    const {
      rows: [provider],
    } = await call.client.query<{ client_ids: string[] }>(
      'SELECT client_ids FROM oidc_providers WHERE tenant_id = $1::bigint AND url = $2',
      [account, issuer],
    )
    const client = audience.find((id) => provider?.client_ids.includes(id))
    if (provider !== undefined && client === undefined)
      throw new IamError('InvalidIdentityToken', 400, 'Incorrect token audience')
    const own = { ...values, 'sts:rolesessionname': [roleSession] }
    if (
      client === undefined ||
      role?.settings.trust === undefined ||
      !call.caller.mayAssume({ arn: roleArn, account, trust: role.settings.trust }, own, providerArn(account, issuer))
    ) {
      throw iamAccessDenied('Not authorized to perform sts:AssumeRoleWithWebIdentity')
    }
    const made = await roleCredentials(call, role, roleArn, { sourceKey: '', roleSession }, maxSecondsOf(role))
    return { ...made, SubjectFromWebIdentityToken: subject, Audience: client, Provider: providerArn(account, issuer) }
  },
}

/**
 * MinIO has no roles, so its clients send no RoleArn, or a made-up one. An ARN with the account of a tenant is never
 * taken for made up. Otherwise, deleting a role would give its sessions the wider permissions of their user.
 */
async function namesNoRole(call: IamCall): Promise<boolean> {
  const roleArn = call.optional('RoleArn') ?? ''
  if (roleArn === '' || call.caller.dummyRoles !== true) return roleArn === ''
  const account = /^arn:aws:iam::(\d{12}):/.exec(roleArn)?.[1]
  if (account === undefined) return true
  return (await call.client.query('SELECT FROM tenants WHERE id = $1::bigint', [account])).rowCount === 0
}

/** The caller's own permissions for S3, narrowed by the session policies. */
async function ownCredentials(call: IamCall): Promise<IamResult> {
  const { arn, isSession, tenantId } = call.caller
  if (isSession) throw iamAccessDenied('Cannot call AssumeRole without a role with session credentials')
  if (call.caller.isDenied('sts:AssumeRole', arn))
    throw iamAccessDenied(`User: ${arn} is not authorized to perform: sts:AssumeRole`)
  const seconds = call.seconds('DurationSeconds', 900, 7 * 24 * HOUR) ?? HOUR
  const given = await sessionPolicies(call, tenantId)
  const policies = given.length === 0 ? [SESSION_OF_USER] : [...given.map(asInMinio), ONLY_S3_AND_STS]
  return { Credentials: credentials(call, { ...sourceOf(call), roleId: '', roleSession: '', policies }, seconds) }
}

/** In MinIO, `BUCKET/*` also stands for the bucket. Nobody reads a session's policy back, so it gets the short form. */
const asInMinio = (document: string): string => translatePolicy(JSON.parse(document) as Record<string, unknown>, 0)

const sourceOf = ({ caller: { source }, mfaMs }: IamCall): IamCaller['source'] => ({
  ...source,
  mfaMs: mfaMs ?? source.mfaMs,
})

/** Finds the role that `RoleArn` names. It may be in any account. */
export async function namedRole(
  call: IamCall,
): Promise<{ role: IdentityRow | undefined; account: string; roleArn: string }> {
  const roleArn = call.required('RoleArn', /^arn:aws:iam::\d{12}:role\/[\x21-\x7e]{1,640}$/)
  const [, account = '', path = '', name = ''] = /^arn:aws:iam::(\d+):role(\/.*?)([^/]*)$/.exec(roleArn) ?? []
  const {
    rows: [role],
  } = await call.client.query<IdentityRow>(
    `SELECT ${IDENTITY_COLUMNS}
     FROM identities WHERE tenant_id = $1::bigint AND kind = 'role' AND path = $2 AND name = $3`,
    [account, path, name],
  )
  return { role, account, roleArn }
}

export async function roleCredentials(
  call: IamCall,
  role: IdentityRow,
  roleArn: string,
  from: Omit<SessionOrigin, 'roleId'>,
  maxSeconds: number,
): Promise<IamResult> {
  const seconds = call.seconds('DurationSeconds', 900, 12 * HOUR) ?? HOUR
  if (seconds > maxSeconds)
    throw validationError('The requested DurationSeconds exceeds the MaxSessionDuration set for this role.')
  const policies = await sessionPolicies(call, Number(roleArn.split(':')[4]))
  return {
    Credentials: credentials(call, { ...from, roleId: role.id, policies }, seconds),
    AssumedRoleUser: {
      AssumedRoleId: `${role.id}:${from.roleSession}`,
      Arn: `${roleArn.replace(':iam:', ':sts:').replace(/role\/.*$/, 'assumed-role')}/${role.name}/${from.roleSession}`,
    },
  }
}

/**
 * Collects the policies that limit a session. Managed policies come from the role's account, and are copied, so later
 * changes do not affect the session.
 */
async function sessionPolicies(call: IamCall, tenantId: number): Promise<string[]> {
  const own =
    call.optional('Policy') === undefined ? [] : [call.document('Policy', 'identity', MAX_INLINE_SESSION_POLICY_CHARS)]
  const arns = call.list('PolicyArns', 'arn')
  if (arns.length > MAX_POLICIES) throw validationError(`There can be at most ${MAX_POLICIES} session policies.`)
  const managed: string[] = []
  for (const arn of arns) managed.push(await policyDocument(call, await findPolicy(call, arn, tenantId)))
  const all = [...own, ...managed]
  if (all.join('').length > MAX_SESSION_POLICY_CHARS) throw tooLarge()
  return all
}

const tooLarge = (): IamError =>
  new IamError('PackedPolicyTooLarge', 400, 'The session policies are too long together.')

function credentials(call: IamCall, claims: Omit<SessionClaims, 'endsMs'>, seconds: number): IamResult {
  const endsMs = Date.now() + seconds * 1000
  const made = makeSession(call.keyring, { ...claims, endsMs })
  if (made === null) throw tooLarge()
  return {
    AccessKeyId: made.accessKey,
    SecretAccessKey: made.secretKey,
    SessionToken: made.token,
    Expiration: new Date(endsMs),
  }
}
