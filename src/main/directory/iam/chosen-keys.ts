/**
 * Access keys whose id, secret and limits the caller chooses. AWS's API has none, so only `Directory.iamSteps` offers
 * them.
 */
import { isChosenSecret } from '../../../shared/s3/chosen-secret.ts'
import { entityExists, validationError } from '../../../shared/s3/iam-error.ts'
import { isAccessKeyId } from '../../../shared/s3/names.ts'
import { wrapAppSecret } from '../apps.ts'
import { changeKey, keyOf, requireRoomForKey } from './access-keys.ts'
import type { IamOperation } from './call.ts'
import { MAX_CHARS } from './managed-policies.ts'

/**
 * The form of the ids of users, groups and roles. The cache of callers has these ids beside those of access keys. So a
 * key with such an id could hide a user or role of another tenant.
 */
const IDENTITY_ID = /^(AIDA|AGPA|AROA)[0-9A-F]{17}$/
/** How many keys a user may have if the new key is a service account of MinIO. */
const MAX_KEYS_WITH_SERVICE_ACCOUNTS = 50

/**
 * CreateAccessKey with the parameters `AccessKeyId` and `SecretAccessKey`. With `Replace=true`, a key that the user has
 * already gets the new secret. That key keeps its status and its rate limit. With `ServiceAccount=true`, the user
 * may have more keys than IAM's two.
 */
export const createChosenKey: IamOperation = async (call) => {
  const user = await call.changed('user', call.userName())
  const [id, secretKey] = [call.required('AccessKeyId'), call.required('SecretAccessKey')]
  if (!isAccessKeyId(id))
    throw validationError('An access key must have 3 to 128 characters: letters, digits and the signs . _ - + @')
  if (IDENTITY_ID.test(id)) throw validationError('An access key must not look like the id of a user, group or role.')
  if (!isChosenSecret(secretKey))
    throw validationError('A secret key must have 8 to 128 characters, and no control characters.')
  const { keyId, wrapped } = wrapAppSecret(call.keyring, id, secretKey)
  // Both statements set `secret_dropped`, so that no session of an earlier secret with this id works again.
  if (call.optional('Replace', /^(true|false)$/) === 'true') {
    call.demand(call.arnOf(user), {}, 'DeleteAccessKey')
    const { rowCount } = await call.client.query(
      `UPDATE apps SET secret_key_id = $3, secret = $4, old_secret_key_id = NULL, old_secret = NULL,
         secret_dropped = true
       WHERE client_id = $1 AND user_id = $2`,
      [id, user.id, keyId, wrapped],
    )
    if (rowCount) return {}
  }
  const { rowCount: taken } = await call.client.query('SELECT FROM apps WHERE client_id = $1', [id])
  if (taken) throw keyTaken(id)
  const isServiceAccount = call.optional('ServiceAccount', /^true$/) !== undefined
  await requireRoomForKey(call, user, isServiceAccount ? MAX_KEYS_WITH_SERVICE_ACCOUNTS : undefined)
  const { rowCount: inserted } = await call.client.query(
    `INSERT INTO apps (client_id, user_id, secret_key_id, secret, tenant_id, name, secret_dropped)
     VALUES ($1, $2, $3, $4, $5, $6, true) ON CONFLICT (client_id) DO NOTHING`,
    [id, user.id, keyId, wrapped, call.tenantId, user.name],
  )
  // Another tenant has taken the id at the same time.
  if (!inserted) throw keyTaken(id)
  return {}
}

/**
 * Sets the policy (`PolicyDocument`) and the expiry (`Expiration`, in milliseconds since 1970) of a key. An empty value
 * removes the limit, and a missing one leaves it as it is.
 */
export const limitKey: IamOperation = async (call) => {
  const { user, id } = await keyOf(call)
  const [document, expiration] = [call.optional('PolicyDocument'), call.optional('Expiration', /^\d{0,15}$/)]
  const policy = document ? call.document('PolicyDocument', 'identity', MAX_CHARS) : null
  const theKey = 'user_id = $1 AND client_id = $2'
  if (policy !== null || expiration)
    await call.client.query(
      `UPDATE apps SET inactive = disabled, disabled = true WHERE ${theKey} AND inactive IS NULL`,
      [user.id, id],
    )
  if (document !== undefined) await changeKey(call, user, id, `UPDATE apps SET policy = $3 WHERE ${theKey}`, policy)
  if (expiration !== undefined)
    await changeKey(
      call,
      user,
      id,
      `UPDATE apps SET expires_at = $3 WHERE ${theKey}`,
      expiration ? new Date(Number(expiration)) : null,
    )
  return {}
}

const keyTaken = (id: string): Error => entityExists(`The access key ${id} is already taken.`)
