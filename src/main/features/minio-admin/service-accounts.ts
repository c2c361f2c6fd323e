/**
 * `mc admin user svcacct` and `mc admin accesskey`. A service account of MinIO may do only what both its parent and its
 * own policy allow. There are two forms:
 *
 * - A service account of the root is an IAM user below SERVICE_ACCOUNTS. The root may do everything, so the policy of
 *   the service account alone decides.
 * - A service account of another user is a further access key of that user, which holds the policy and the expiry.
 */
import { parseIsoDate } from '../../../shared/dates.ts'
import type { IamResult, IamStep } from '../../directory/contract.ts'
import { makeAccessKey, makeSecretKey } from '../../directory/credentials.ts'
import { MAX_INLINE_CHARS } from '../../directory/iam/inline-policies.ts'
import { emptyAnswer } from '../../gateway/http/answer.ts'
import { S3Error } from '../../s3/errors.ts'
import type { AdminCall, AdminRoutes } from './call.ts'
import { type Fields, invalid } from './fields.ts'
import {
  type AccessKey,
  deleteHolder,
  findUser,
  ifPresent,
  isServiceAccount,
  keysOf,
  listAll,
  ofEachUser,
  requireHolder,
  SERVICE_ACCOUNTS,
  type User,
} from './identities.ts'
import { asSent, documentOf, translatePolicy } from '../../access/minio-policies.ts'

interface ServiceAccount {
  AccessKeyId: string
  /** The IAM user who has the key. */
  UserName: string
  /** The parent is the root if it differs from `UserName`. */
  parent: string
}

/** What limits a service account. A field is undefined if the request does not set it. */
interface Restrictions {
  policy: string | undefined
  /** NO_EXPIRY_MS, or when the service account stops working. */
  expiryMs: number | undefined
}

/** The names of the inline policies of a service account of the root. */
const [POLICY, EXPIRY] = ['minio-policy', 'minio-expiry']
/** The inline policies of a user share one limit, and the expiry needs the rest of it. */
const POLICY_CHARS = MAX_INLINE_CHARS.user - 200
const EVERYTHING = documentOf({ Effect: 'Allow', Action: '*', Resource: '*' })
/** MinIO writes the start of 1970 for a service account that does not expire. */
const NO_EXPIRY_MS = 0
const STATUSES: ReadonlyMap<string, string> = new Map([
  ['on', 'Active'],
  ['enabled', 'Active'],
  ['off', 'Inactive'],
  ['disabled', 'Inactive'],
])

export const serviceAccountRoutes: AdminRoutes = {
  'PUT add-service-account': {
    needs: ['iam:CreateAccessKey'],
    async run(call) {
      const body = await call.encryptedBody()
      const [accessKey, secretKey] = [
        body.text('accessKey') ?? makeAccessKey(),
        body.text('secretKey') ?? makeSecretKey(),
      ]
      const { policy, expiryMs = NO_EXPIRY_MS } = restrictionsOf(body, 'policy', 'expiration')
      const Status = statusOf(body.text('status') ?? 'on')
      const parent = parentOf(call, body.text('targetUser'))
      const ofRoot = call.isCallingRoot(parent)
      const account = { AccessKeyId: accessKey, UserName: ofRoot ? accessKey : parent, parent }
      const { AccessKeyId, UserName } = account
      await call.change(async (iam) => {
        await requireHolder(iam, { UserName: parent })
        if (accessKey === parent || (ofRoot && (await findUser(iam, UserName)) !== null))
          throw notAllowed(`The access key ${accessKey} is already taken.`)
        if (ofRoot) await iam('CreateUser', { UserName, Path: `${SERVICE_ACCOUNTS}${parent}/` })
        await iam('CreateAccessKey', { UserName, AccessKeyId, SecretAccessKey: secretKey, ServiceAccount: 'true' })
        await restrict(iam, account, { policy: policy ?? EVERYTHING, expiryMs })
        if (Status !== 'Active') await iam('UpdateAccessKey', { UserName, AccessKeyId, Status })
      })
      return call.encryptedAnswer({ credentials: { accessKey, secretKey, expiration: new Date(expiryMs) } })
    },
  },
  'POST update-service-account': {
    needs: ['iam:UpdateAccessKey', 'iam:CreateAccessKey', 'iam:PutUserPolicy'],
    async run(call) {
      const body = await call.encryptedBody()
      const [SecretAccessKey, status] = [body.text('newSecretKey'), body.text('newStatus')]
      const restrictions = restrictionsOf(body, 'newPolicy', 'newExpiration')
      await call.change(async (iam) => {
        const account = await named(call, iam)
        const key = { UserName: account.UserName, AccessKeyId: account.AccessKeyId }
        await restrict(iam, account, restrictions)
        if (SecretAccessKey !== undefined) await iam('CreateAccessKey', { ...key, SecretAccessKey, Replace: 'true' })
        if (status !== undefined) await iam('UpdateAccessKey', { ...key, Status: statusOf(status) })
      })
      return emptyAnswer(204)
    },
  },
  'DELETE delete-service-account': {
    needs: ['iam:DeleteAccessKey'],
    async run(call) {
      await call.change(async (iam) => {
        const { UserName, AccessKeyId, parent } = await named(call, iam)
        if (UserName === parent) await iam('DeleteAccessKey', { UserName, AccessKeyId })
        else await deleteHolder(iam, { UserName })
      })
      return emptyAnswer(204)
    },
  },
  'GET info-service-account': {
    needs: ['iam:GetAccessKeyLastUsed'],
    run: async (call) => call.encryptedAnswer(await describe(call.read, await named(call, call.read))),
  },
  'GET info-access-key': {
    needs: ['iam:GetAccessKeyLastUsed'],
    async run(call) {
      const described = await describe(call.read, await named(call, call.read))
      return call.encryptedAnswer({ ...described, userType: 'Service Account', userProvider: 'builtin' })
    },
  },
  'GET list-service-accounts': {
    needs: ['iam:ListAccessKeys'],
    async run(call) {
      const parent = parentOf(call, call.request.query.get('user'))
      await requireHolder(call.read, { UserName: parent })
      return call.encryptedAnswer({ accounts: await accountsOf(call, parent) })
    },
  },
  'GET list-access-keys-bulk': {
    needs: ['iam:ListAccessKeys'],
    async run(call) {
      const { query } = call.request
      // No table has temporary credentials, so there are none to list.
      const listsAccounts = !['users-only', 'sts-only'].includes(query.get('listType') ?? '')
      const keysOfUser = async (name: string): Promise<object> => ({
        serviceAccounts: listsAccounts ? await accountsOf(call, name) : [],
        stsKeys: [],
      })
      if (query.get('all') === 'true')
        return call.encryptedAnswer(await ofEachUser(call.read, ({ UserName }) => keysOfUser(UserName)))
      const users = query.entries.filter(([name]) => name === 'users').map(([, user]) => user)
      const listed: [string, object][] = []
      for (const UserName of new Set((users.length > 0 ? users : ['']).map((user) => parentOf(call, user)))) {
        await requireHolder(call.read, { UserName })
        listed.push([UserName, await keysOfUser(UserName)])
      }
      return call.encryptedAnswer(Object.fromEntries(listed))
    },
  },
}

/** The IAM name of the user that a request names. Scripts name the root by its access key, as in MINIO_ROOT_USER. */
function parentOf({ request: { caller, permissions } }: AdminCall, given = ''): string {
  if (given !== '' && given !== caller.clientId) return given
  if (permissions.userName === undefined) throw invalid('A role has no service accounts. Name a user.')
  return permissions.userName
}

/** Finds the service account that the parameter `accessKey` names. @throws S3Error */
async function named(call: AdminCall, iam: IamStep): Promise<ServiceAccount> {
  const AccessKeyId = call.parameter('accessKey')
  const owner = await ifPresent(iam('GetAccessKeyLastUsed', { AccessKeyId }))
  const user = owner === null ? null : await findUser(iam, owner['UserName'] as string)
  if (user !== null && isServiceAccount(user) && user.UserName === AccessKeyId)
    return { AccessKeyId, UserName: user.UserName, parent: user.Path.slice(SERVICE_ACCOUNTS.length, -1) }
  if (user !== null && isFurtherKey(call, user.UserName, AccessKeyId))
    return { AccessKeyId, UserName: user.UserName, parent: user.UserName }
  throw new S3Error('XMinioInvalidIAMCredentials', 404, 'The specified service account is not found.')
}

/** The root's keys are no service accounts. So a script that removes all service accounts cannot lock the root out. */
const isFurtherKey = (call: AdminCall, userName: string, accessKeyId: string): boolean =>
  accessKeyId !== userName && !call.isCallingRoot(userName)

async function accountsOf(call: AdminCall, parent: string): Promise<object[]> {
  const iam = call.read
  const keys = await keysOf(iam, parent)
  const accounts: ServiceAccount[] = keys
    .filter(({ AccessKeyId }) => isFurtherKey(call, parent, AccessKeyId))
    .map(({ AccessKeyId }) => ({ AccessKeyId, UserName: parent, parent }))
  if (call.isCallingRoot(parent)) {
    const users = await listAll<User>(iam, 'ListUsers', 'Users', { PathPrefix: `${SERVICE_ACCOUNTS}${parent}/` })
    accounts.push(...users.map(({ UserName }) => ({ AccessKeyId: UserName, UserName, parent })))
  }
  const described: object[] = []
  for (const account of accounts) {
    // A service account that is deleted meanwhile is left out. In a list, mc needs an expiry for each.
    const description = await ifPresent(describe(iam, account, account.UserName === parent ? keys : undefined))
    if (description !== null) described.push({ expiration: new Date(NO_EXPIRY_MS), ...description })
  }
  return described
}

/** @param keys the keys of the account's IAM user, if they have been read already */
async function describe(
  iam: IamStep,
  { AccessKeyId, UserName, parent }: ServiceAccount,
  keys?: AccessKey[],
): Promise<object> {
  const inline = async (PolicyName: string): Promise<string | null> => {
    const found: IamResult | null =
      UserName === parent ? null : await ifPresent(iam('GetUserPolicy', { UserName, PolicyName }))
    return found === null ? null : decodeURIComponent(found['PolicyDocument'] as string)
  }
  const key = (keys ?? (await keysOf(iam, UserName))).find((one) => one.AccessKeyId === AccessKeyId)
  const policy = (await inline(POLICY)) ?? (key?.PolicyDocument ? decodeURIComponent(key.PolicyDocument) : EVERYTHING)
  const expiry = /"aws:CurrentTime":\s*"([^"]+)"/.exec((await inline(EXPIRY)) ?? '')?.[1] ?? ''
  const expiryMs = key?.Expiration?.getTime() ?? parseIsoDate(expiry)
  return {
    accessKey: AccessKeyId,
    parentUser: parent,
    accountStatus: key?.Status === 'Active' ? 'on' : 'off',
    impliedPolicy: policy === EVERYTHING,
    policy: policy === EVERYTHING ? undefined : asSent(policy),
    ...(expiryMs === null ? {} : { expiration: new Date(expiryMs) }),
  }
}

async function restrict(
  iam: IamStep,
  { AccessKeyId, UserName, parent }: ServiceAccount,
  { policy, expiryMs }: Restrictions,
): Promise<void> {
  if (policy === undefined && expiryMs === undefined) return
  if (UserName === parent) {
    await iam('LimitAccessKey', {
      UserName,
      AccessKeyId,
      ...(policy !== undefined && { PolicyDocument: policy === EVERYTHING ? '' : policy }),
      ...(expiryMs !== undefined && { Expiration: expiryMs === NO_EXPIRY_MS ? '' : String(expiryMs) }),
    })
    return
  }
  if (policy !== undefined) await iam('PutUserPolicy', { UserName, PolicyName: POLICY, PolicyDocument: policy })
  if (expiryMs === NO_EXPIRY_MS) await ifPresent(iam('DeleteUserPolicy', { UserName, PolicyName: EXPIRY }))
  else if (expiryMs !== undefined) {
    const Condition = { DateGreaterThanEquals: { 'aws:CurrentTime': new Date(expiryMs) } }
    const PolicyDocument = documentOf({ Effect: 'Deny', Action: '*', Resource: '*', Condition })
    await iam('PutUserPolicy', { UserName, PolicyName: EXPIRY, PolicyDocument })
  }
}

function restrictionsOf(body: Fields, policyField: string, expiryField: string): Restrictions {
  const [policy, expiry] = [body.object(policyField), body.text(expiryField)]
  const expiryMs = expiry === undefined ? undefined : parseIsoDate(expiry)
  if (expiryMs === null) throw invalid(`${expiryField} must be a time such as 2030-01-31T12:00:00Z.`)
  // Clients in Go write the year 1 for a time that is not set.
  const isUnset = expiryMs !== undefined && expiryMs <= NO_EXPIRY_MS
  if (expiryMs !== undefined && !isUnset && expiryMs <= Date.now())
    throw invalid(`${expiryField} must be in the future.`)
  return { policy: policy && translatePolicy(policy, POLICY_CHARS), expiryMs: isUnset ? NO_EXPIRY_MS : expiryMs }
}

function statusOf(status: string): string {
  const known = STATUSES.get(status)
  if (known === undefined) throw invalid('The status must be on or off.')
  return known
}

const notAllowed = (message: string): S3Error => new S3Error('XMinioIAMServiceAccountNotAllowed', 400, message)
