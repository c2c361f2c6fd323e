/**
 * Access keys of users.
 * https://docs.aws.amazon.com/IAM/latest/APIReference/API_CreateAccessKey.html and related operations
 */
import { iamAccessDenied, limitExceeded, noSuchEntity } from '../../../shared/s3/iam-error.ts'
import { ACCESS_KEY_ID } from '../../../shared/s3/names.ts'
import { insertApp, KEY_IS_DISABLED } from '../apps.ts'
import { makeCredentials } from '../credentials.ts'
import type { IamCall, IamOperation, IdentityRow } from './call.ts'

interface KeyRow {
  client_id: string
  disabled: boolean
  created_at: Date
  policy: string | null
  expires_at: Date | null
}

const MAX_KEYS = 2

const statusOf = ({ disabled }: Pick<KeyRow, 'disabled'>): string => (disabled ? 'Inactive' : 'Active')

export const accessKeyOperations: Record<string, IamOperation> = {
  async CreateAccessKey(call) {
    const user = await call.changed('user', call.userName())
    await requireRoomForKey(call, user)
    const made = makeCredentials()
    await insertApp(call.client, call.keyring, { ...made, tenantId: call.tenantId, name: user.name })
    return {
      AccessKey: {
        UserName: user.name,
        AccessKeyId: made.accessKey,
        Status: 'Active',
        SecretAccessKey: made.secretKey,
        CreateDate: new Date(),
      },
    }
  },
  async ListAccessKeys(call) {
    const user = await call.identity('user', call.userName())
    return call.page(
      'AccessKeyMetadata',
      async (after, limit) => {
        const { rows } = await call.client.query<KeyRow>(
          `SELECT client_id, ${KEY_IS_DISABLED} AS disabled, created_at, policy, expires_at
           FROM apps a WHERE user_id = $1 AND client_id > $2 ORDER BY client_id LIMIT $3`,
          [user.id, after, limit],
        )
        return rows
      },
      (row) => row.client_id,
      (row) => ({
        UserName: user.name,
        AccessKeyId: row.client_id,
        Status: statusOf(row),
        CreateDate: row.created_at,
        // Only a service account of MinIO has these two.
        PolicyDocument: row.policy === null ? undefined : encodeURIComponent(row.policy),
        Expiration: row.expires_at ?? undefined,
      }),
    )
  },
  async UpdateAccessKey(call) {
    const status = call.required('Status', /^(Active|Inactive)$/)
    const { user, id } = await keyOf(call)
    const {
      rows: [key],
    } = await call.client.query<{ locked: boolean }>(
      'SELECT locked FROM apps WHERE user_id = $1 AND client_id = $2 FOR NO KEY UPDATE',
      [user.id, id],
    )
    if (key?.locked === true && status === 'Active') {
      throw iamAccessDenied(`An operator has disabled the key ${id}. Only an operator can enable it.`)
    }
    await changeKey(
      call,
      user,
      id,
      'UPDATE apps SET disabled = $3 WHERE user_id = $1 AND client_id = $2',
      status === 'Inactive',
    )
    return {}
  },
  async DeleteAccessKey(call) {
    const { user, id } = await keyOf(call)
    // While an operator has disabled one of a user's keys, the user's password is locked too. Deleting that key would
    // unlock the password, and let the user get around the operator. So in that case, delete the password as well.
    await call.client.query(
      `DELETE FROM login_profiles
       WHERE user_id = (SELECT user_id FROM apps WHERE user_id = $1 AND client_id = $2 AND locked FOR UPDATE)`,
      [user.id, id],
    )
    await changeKey(call, user, id, 'DELETE FROM apps WHERE user_id = $1 AND client_id = $2')
    return {}
  },
  async GetAccessKeyLastUsed(call) {
    const id = call.required('AccessKeyId', ACCESS_KEY_ID)
    const {
      rows: [found],
    } = await call.client.query<{ name: string; used_at: Date | null; service: string | null; region: string | null }>(
      `SELECT a.name, u.used_at, u.service, u.region FROM apps a LEFT JOIN key_uses u USING (client_id)
       WHERE a.tenant_id = $1 AND a.client_id = $2`,
      [call.tenantId, id],
    )
    if (found === undefined) {
      call.demand(call.arn('user/*'))
      throw noSuchKey(id)
    }
    const user = await call.identity('user', found.name)
    return {
      UserName: user.name,
      AccessKeyLastUsed: {
        LastUsedDate: found.used_at ?? undefined,
        ServiceName: found.service ?? 'N/A',
        Region: found.region ?? 'N/A',
      },
    }
  },
}

/** Checks that the user may have one more access key. @throws IamError LimitExceeded */
export async function requireRoomForKey(call: IamCall, user: IdentityRow, most = MAX_KEYS): Promise<void> {
  const { rowCount } = await call.client.query('SELECT FROM apps WHERE user_id = $1', [user.id])
  if ((rowCount ?? 0) >= most) throw limitExceeded(`Cannot exceed quota for AccessKeysPerUser: ${most}`)
}

const noSuchKey = (id: string): Error => noSuchEntity(`The Access Key with id ${id} cannot be found.`)

export async function keyOf(call: IamCall): Promise<{ user: IdentityRow; id: string }> {
  const id = call.required('AccessKeyId', ACCESS_KEY_ID)
  return { user: await call.changed('user', call.userName()), id }
}

export async function changeKey(
  call: IamCall,
  user: IdentityRow,
  id: string,
  query: string,
  ...more: unknown[]
): Promise<void> {
  const { rowCount } = await call.client.query(query, [user.id, id, ...more])
  if (!rowCount) throw noSuchKey(id)
}
