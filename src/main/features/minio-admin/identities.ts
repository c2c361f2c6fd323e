/** IAM steps that the routes for users, groups, policies and service accounts share. */
import { IamError } from '../../../shared/s3/iam-error.ts'
import type { IamResult, IamStep } from '../../directory/contract.ts'
import { S3Error } from '../../s3/errors.ts'

/** A user or a group, as IAM's parameters name it. */
export type Holder = { UserName: string } | { GroupName: string }

export const kindOf = (holder: Holder): 'User' | 'Group' => ('UserName' in holder ? 'User' : 'Group')

export interface User {
  UserName: string
  Path: string
  Disabled?: true
}

export interface AccessKey {
  AccessKeyId: string
  Status: 'Active' | 'Inactive'
  /** URL-encoded. */
  PolicyDocument?: string
  Expiration?: Date
}

export interface Policy {
  PolicyName: string
  PolicyArn: string
}

/** The IAM path of the users that stand for service accounts of the root. The name of the root follows. */
export const SERVICE_ACCOUNTS = '/service-accounts/'

export const isServiceAccount = ({ Path }: User): boolean => Path.startsWith(SERVICE_ACCOUNTS)

/** Reads all pages of one of IAM's lists. @param list the name of the list in IAM's answer */
export async function listAll<T>(
  iam: IamStep,
  action: string,
  list: string,
  parameters: Readonly<Record<string, string>> = {},
): Promise<T[]> {
  const items: T[] = []
  for (let from = {}; ;) {
    const page = await iam(action, { ...parameters, MaxItems: '1000', ...from })
    items.push(...(page[list] as T[]))
    if (page['IsTruncated'] !== true) return items
    from = { Marker: page['Marker'] }
  }
}

/** Resolves with null if IAM does not find the entity. */
export async function ifPresent<T = IamResult>(step: Promise<T>): Promise<T | null> {
  try {
    return await step
  } catch (error) {
    if (error instanceof IamError && error.code === 'NoSuchEntity') return null
    throw error
  }
}

export async function findUser(iam: IamStep, UserName: string): Promise<User | null> {
  return ((await ifPresent(iam('GetUser', { UserName })))?.['User'] as User | undefined) ?? null
}

/** Describes each user, by name. A user that is deleted meanwhile is left out. */
export async function ofEachUser<T>(iam: IamStep, describe: (user: User) => Promise<T>): Promise<Record<string, T>> {
  const described: [string, T][] = []
  for (const user of await listAll<User>(iam, 'ListUsers', 'Users')) {
    const description = isServiceAccount(user) ? null : await ifPresent(describe(user))
    if (description !== null) described.push([user.UserName, description])
  }
  return Object.fromEntries(described)
}

/** Checks that the user or group exists. A service account is not a user. @throws S3Error */
export async function requireHolder(iam: IamStep, holder: Holder): Promise<void> {
  if ('UserName' in holder) {
    const user = await findUser(iam, holder.UserName)
    if (user !== null && !isServiceAccount(user)) return
    const reason = user === null ? 'does not exist' : 'is a service account'
    throw new S3Error('XMinioAdminNoSuchUser', 404, `The specified user ${reason}: ${holder.UserName}`)
  }
  if ((await ifPresent(iam('GetGroup', { ...holder, MaxItems: '1' }))) === null)
    throw new S3Error('XMinioAdminNoSuchGroup', 404, `The specified group does not exist: ${holder.GroupName}`)
}

export const keysOf = (iam: IamStep, UserName: string): Promise<AccessKey[]> =>
  listAll(iam, 'ListAccessKeys', 'AccessKeyMetadata', { UserName })

export const groupsOf = async (iam: IamStep, UserName: string): Promise<string[]> =>
  (await listAll<{ GroupName: string }>(iam, 'ListGroupsForUser', 'Groups', { UserName })).map((one) => one.GroupName)

export const attachedPolicies = (iam: IamStep, holder: Holder): Promise<Policy[]> =>
  listAll(iam, `ListAttached${kindOf(holder)}Policies`, 'AttachedPolicies', holder)

export const inlinePolicies = (iam: IamStep, holder: Holder): Promise<string[]> =>
  listAll(iam, `List${kindOf(holder)}Policies`, 'PolicyNames', holder)

/** The names of the attached policies, separated by commas. */
export const policyNames = async (iam: IamStep, holder: Holder): Promise<string> =>
  (await attachedPolicies(iam, holder)).map(({ PolicyName }) => PolicyName).join(',')

/** Deletes a user or an empty group, with all that belongs to it. */
export async function deleteHolder(iam: IamStep, holder: Holder): Promise<void> {
  const kind = kindOf(holder)
  if ('UserName' in holder) {
    const { UserName } = holder
    for (const { AccessKeyId } of await keysOf(iam, UserName)) await iam('DeleteAccessKey', { UserName, AccessKeyId })
    for (const GroupName of await groupsOf(iam, UserName)) await iam('RemoveUserFromGroup', { UserName, GroupName })
    for (const { SerialNumber } of await listAll<{ SerialNumber: string }>(iam, 'ListMFADevices', 'MFADevices', holder))
      await iam('DeactivateMFADevice', { UserName, SerialNumber })
    if ((await ifPresent(iam('GetLoginProfile', holder))) !== null) await iam('DeleteLoginProfile', holder)
  }
  for (const { PolicyArn } of await attachedPolicies(iam, holder))
    await iam(`Detach${kind}Policy`, { ...holder, PolicyArn })
  for (const PolicyName of await inlinePolicies(iam, holder))
    await iam(`Delete${kind}Policy`, { ...holder, PolicyName })
  await iam(`Delete${kind}`, holder)
}
