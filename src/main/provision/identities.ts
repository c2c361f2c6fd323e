/**
 * Applies the policies, groups, users and keys of one tenant. Each change is an operation of IAM, so IAM's checks and
 * limits hold for the file too.
 */
import { isDeepStrictEqual } from 'node:util'
import { AdminError } from '../../shared/admin-error.ts'
import type { TenantId } from '../../shared/ids.ts'
import { AWS_POLICIES } from '../access/index.ts'
import { tenantId as idOfTenant } from '../admin/tenants.ts'
import { selectCallers } from '../directory/apps.ts'
import type { IamResult } from '../directory/contract.ts'
import type { Credentials } from '../directory/credentials.ts'
import { IamCall, titleOf } from '../directory/iam/call.ts'
import { createChosenKey } from '../directory/iam/chosen-keys.ts'
import { operations } from '../directory/iam/index.ts'
import { findPolicy, MAX_VERSIONS, nameOfPolicy, policyDocument } from '../directory/iam/managed-policies.ts'
import { IamParameters } from '../directory/iam/parameters.ts'
import { BUILT_IN as MINIO_POLICIES } from '../access/minio-policies.ts'
import { policyText } from './aws-documents.ts'
import type { WantedTenant } from './file.ts'
import type { Placed } from './forms.ts'
import { checkedAt } from './mistakes.ts'
import type { TenantRun } from './run.ts'
import type { Value } from './tree.ts'

/** @throws ProvisionError */
export async function applyIdentities(
  run: TenantRun,
  { policies = [], groups = [], users = [] }: WantedTenant['value'],
): Promise<void> {
  const each = async <T>(all: Placed<T>[] = [], apply: (value: T) => Promise<void>): Promise<void> => {
    for (const { value, place } of all) await checkedAt(place, () => apply(value))
  }
  const defined = new Set(policies.map(({ name }) => name))
  for (const { name, value, place } of policies) await checkedAt(place, () => applyPolicy(run, name, value))
  for (const { name, value, place } of groups) {
    await checkedAt(place, () => create(run, 'group', name))
    await each(value.policies, (policy) => attach(run, 'group', name, policy, defined))
  }
  for (const { name, value, place } of users) {
    await checkedAt(place, () => create(run, 'user', name))
    await each(value.groups, (group) => addToGroup(run, name, group))
    await each(value.policies, (policy) => attach(run, 'user', name, policy, defined))
    await each(value.keys, (key) => applyKey(run, name, key))
  }
}

async function applyPolicy(run: TenantRun, name: string, policy: Value): Promise<void> {
  const PolicyDocument = await policyText(policy, (tenant) => idOfTenant(run.client, tenant))
  const PolicyArn = await ownPolicyArn(run, name)
  if (PolicyArn === undefined) return void (await createPolicy(run, name, PolicyDocument))
  if (await hasDocument(run, PolicyArn, PolicyDocument)) return
  const { Versions } = await iam(run, 'ListPolicyVersions', { PolicyArn })
  const newestFirst = Versions as { VersionId: string; IsDefaultVersion: boolean }[]
  if (newestFirst.length >= MAX_VERSIONS) {
    const { VersionId } = newestFirst.findLast(({ IsDefaultVersion }) => !IsDefaultVersion)!
    await iam(run, 'DeletePolicyVersion', { PolicyArn, VersionId })
    run.note(`policy ${name}`, `drop the unused version ${VersionId}`)
  }
  await iam(run, 'CreatePolicyVersion', { PolicyArn, PolicyDocument, SetAsDefault: 'true' })
  run.note(`policy ${name}`, 'set document')
}

async function hasDocument(run: TenantRun, arn: string, document: string): Promise<boolean> {
  const call = callOf(run)
  const present = await policyDocument(call, await findPolicy(call, arn))
  return isDeepStrictEqual(JSON.parse(present), JSON.parse(document))
}

/** @returns the ARN of the new policy */
async function createPolicy(run: TenantRun, PolicyName: string, PolicyDocument: string): Promise<string> {
  const { Policy } = await iam(run, 'CreatePolicy', { PolicyName, PolicyDocument })
  run.note(`policy ${PolicyName}`, 'create')
  return (Policy as { Arn: string }).Arn
}

async function ownPolicyArn({ client, tenantId }: TenantRun, name: string): Promise<string | undefined> {
  const { rows } = await client.query<{ arn: string }>(
    'SELECT policy_arn(id) AS arn FROM managed_policies WHERE tenant_id = $1 AND name = $2',
    [tenantId, name],
  )
  return rows[0]?.arn
}

async function create(run: TenantRun, kind: 'user' | 'group', name: string): Promise<void> {
  if ((await callOf(run).find(kind, name)) !== undefined) return
  await iam(run, `Create${titleOf(kind)}`, { [`${titleOf(kind)}Name`]: name })
  run.note(`${kind} ${name}`, 'create')
}

/**
 * Returns the ARN of a policy that the file does not define. Users can create policies, so a built-in name never
 * attaches a document of theirs. A policy of MinIO becomes a policy of the tenant, as with `mc admin policy attach`.
 * @param policy a name, or the ARN of a policy of AWS
 * @param attached the ARNs that the user or group has already
 */
async function outsidePolicyArn(run: TenantRun, policy: string, attached: readonly string[]): Promise<string> {
  const own = await ownPolicyArn(run, policy)
  const hasOwn = own !== undefined && attached.includes(own)
  const awsArns = [...AWS_POLICIES.keys()]
  const ofAws = awsArns.find((one) => one === policy || nameOfPolicy(one) === policy)
  if (ofAws !== undefined) {
    if (hasOwn) throw notBuiltIn(own)
    return ofAws
  }
  const ofMinio = MINIO_POLICIES.get(policy)
  if (own !== undefined) {
    if (ofMinio !== undefined && !hasOwn && !(await hasDocument(run, own, ofMinio))) throw notBuiltIn(own)
    return own
  }
  if (ofMinio !== undefined) return createPolicy(run, policy, ofMinio)
  const names = [...awsArns.map(nameOfPolicy), ...MINIO_POLICIES.keys()]
  throw new AdminError(`the tenant has no policy ${policy}. Built in are ${names.join(', ')}`)
}

const notBuiltIn = (arn: string): AdminError =>
  new AdminError(`${arn} is not the built-in policy of this name. Delete it, or define it under \`policies\``)

/** @param defined the names of the policies that the file defines for this tenant */
async function attach(
  run: TenantRun,
  kind: 'user' | 'group',
  name: string,
  policy: string,
  defined: ReadonlySet<string>,
): Promise<void> {
  const holder = { [`${titleOf(kind)}Name`]: name }
  const { AttachedPolicies } = await iam(run, `ListAttached${titleOf(kind)}Policies`, holder)
  const attached = (AttachedPolicies as { PolicyArn: string }[]).map((one) => one.PolicyArn)
  const PolicyArn = defined.has(policy)
    ? (await ownPolicyArn(run, policy))!
    : await outsidePolicyArn(run, policy, attached)
  if (attached.includes(PolicyArn)) return
  await iam(run, `Attach${titleOf(kind)}Policy`, { ...holder, PolicyArn })
  run.note(`${kind} ${name}`, `attach policy ${policy}`)
}

async function addToGroup(run: TenantRun, UserName: string, GroupName: string): Promise<void> {
  const { Groups } = await iam(run, 'ListGroupsForUser', { UserName })
  if ((Groups as { GroupName: string }[]).some((one) => one.GroupName === GroupName)) return
  await iam(run, 'AddUserToGroup', { UserName, GroupName })
  run.note(`user ${UserName}`, `add to group ${GroupName}`)
}

async function applyKey(run: TenantRun, UserName: string, { accessKey, secretKey }: Credentials): Promise<void> {
  const present = (await selectCallers(run.client, run.keyring, [accessKey])).get(accessKey)?.()
  if (present !== undefined && (present.tenantId !== run.tenantId || present.name !== UserName))
    throw new AdminError(`the access key ${accessKey} belongs to another user`)
  // During `anvil admin app rotate-secret`, a key has two secrets. The file may have either of them.
  if (present?.secrets.includes(secretKey) === true) return
  const parameters = { UserName, AccessKeyId: accessKey, SecretAccessKey: secretKey, Replace: 'true' }
  await createChosenKey(callOf(run, 'CreateAccessKey', parameters))
  run.note(`user ${UserName}`, `${present === undefined ? 'add' : 'set the secret of'} key ${accessKey}`)
}

/** Runs an operation of IAM in the transaction of the run. @throws IamError */
async function iam(run: TenantRun, action: string, parameters: Record<string, string>): Promise<IamResult> {
  const result = await operations.get(action)!(callOf(run, action, parameters))
  return typeof result === 'function' ? result() : result
}

/** Makes a call whose caller has every permission in the tenant, but is not its root user. */
const callOf = ({ client, keyring, tenantId }: TenantRun, action = '', given: Record<string, string> = {}): IamCall =>
  new IamCall({
    client,
    keyring,
    action,
    parameters: new IamParameters(action, new Map(Object.entries(given))),
    issuers: [],
    webIdentity: null,
    newPassword: null,
    mfaMs: null,
    caller: {
      tenantId: tenantId as TenantId,
      arn: '',
      userId: '',
      address: '',
      userName: undefined,
      source: { sourceKey: '' },
      isSession: false,
      allows: () => true,
      isDenied: () => false,
      mayAssume: () => false,
    },
  })
