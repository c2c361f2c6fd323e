/**
 * Virtual MFA devices: authenticator apps that show one-time codes. See
 * https://docs.aws.amazon.com/IAM/latest/APIReference/API_CreateVirtualMFADevice.html and related operations.
 */
import { randomBytes } from 'node:crypto'
import {
  deleteConflict,
  entityExists,
  IamError,
  limitExceeded,
  noSuchEntity,
  validationError,
} from '../../../shared/s3/iam-error.ts'
import { base32, stepOfCode } from '../../secrets/one-time-codes.ts'
import type { Keyring } from '../../secrets/keyring.ts'
import type { IamResult } from '../contract.ts'
import type { GlobalPool } from '../global-pool.ts'
import { type IamCall, type IamOperation, PATH } from './call.ts'

const SECRET_BYTES = 20
/** The maximum number of devices per user, as on AWS. */
const MAX_DEVICES = 8
/** The maximum number of unassigned devices per account. */
const MAX_UNASSIGNED_DEVICES = 1000

export interface DeviceRow {
  tenant_id: number
  name: string
  path: string
  secret_key_id: string
  secret: string
  user_id: string | null
  last_step: string
  enabled_at: Date | null
}

export const mfaPurpose = (tenantId: number, name: string): string => `mfa/${tenantId}/${name}`

/**
 * Checks a one-time code (TOTP) against an MFA device. Each code belongs to a numbered time step. Returns that number
 * if the code is valid now, and otherwise null. Steps up to `after` are refused, so that a code works only once.
 */
const stepOfDevice = (
  keyring: Keyring,
  { tenant_id: tenantId, name, secret_key_id: keyId, secret, last_step: used }: DeviceRow,
  code: string,
  after = Number(used),
): number | null =>
  stepOfCode(keyring.unwrap(keyId, secret, mfaPurpose(tenantId, name)), code, { nowMs: Date.now(), used: after })

/**
 * Whether the one-time code is valid for one of the MFA devices. A valid code is marked as used, so it works only once,
 * even if two requests send it at the same time.
 */
export async function useCode(
  pool: GlobalPool,
  keyring: Keyring,
  devices: readonly DeviceRow[],
  code: string,
): Promise<boolean> {
  for (const device of devices) {
    const step = stepOfDevice(keyring, device, code)
    if (step === null) continue
    const { rowCount } = await pool.write((client) =>
      client.query('UPDATE mfa_devices SET last_step = $3 WHERE tenant_id = $1 AND name = $2 AND last_step < $3', [
        device.tenant_id,
        device.name,
        step,
      ]),
    )
    if (rowCount) return true
  }
  return false
}

const arnOf = (call: IamCall, { path, name }: Pick<DeviceRow, 'path' | 'name'>): string => call.arn(`mfa${path}${name}`)

export const mfaDeviceOperations: Record<string, IamOperation> = {
  async CreateVirtualMFADevice(call) {
    const name = call.required('VirtualMFADeviceName', /^[\w+=,.@-]{1,226}$/)
    const path = call.optional('Path', PATH) ?? '/'
    const arn = arnOf(call, { path, name })
    call.demand(arn)
    const { rowCount } = await call.client.query('SELECT FROM mfa_devices WHERE tenant_id = $1 AND user_id IS NULL', [
      call.tenantId,
    ])
    if ((rowCount ?? 0) >= MAX_UNASSIGNED_DEVICES)
      throw limitExceeded(`Cannot exceed quota for unassigned MFA devices: ${MAX_UNASSIGNED_DEVICES}`)
    const secret = randomBytes(SECRET_BYTES)
    const { keyId, wrapped } = call.keyring.wrap(secret, mfaPurpose(call.tenantId, name))
    const { rowCount: made } = await call.client.query(
      `INSERT INTO mfa_devices (tenant_id, name, path, secret_key_id, secret) VALUES ($1, $2, $3, $4, $5)
       ON CONFLICT DO NOTHING`,
      [call.tenantId, name, path, keyId, wrapped],
    )
    if (!made) throw entityExists('MFADevice entity at the same path and name already exists.')
    const seed = base32(secret)
    const { qrCodePng } = await import('./qr-code.ts')
    const label = encodeURIComponent(`Anvil:${name}`)
    // As on AWS, the seed and the image are sent as base64, although the seed is already text.
    return {
      VirtualMFADevice: {
        SerialNumber: arn,
        Base32StringSeed: Buffer.from(seed).toString('base64'),
        QRCodePNG: qrCodePng(`otpauth://totp/${label}?secret=${seed}&issuer=Anvil`).toString('base64'),
      },
    }
  },
  async EnableMFADevice(call) {
    const user = await call.changed('user')
    const device = await named(call)
    if (device.user_id !== null) throw entityExists(`MFA Device ${device.name} is in use already.`)
    const { rowCount } = await call.client.query('SELECT FROM mfa_devices WHERE user_id = $1', [user.id])
    if ((rowCount ?? 0) >= MAX_DEVICES) throw limitExceeded(`Cannot exceed quota for MfaDevicesPerUser: ${MAX_DEVICES}`)
    // Two consecutive codes prove that the clock of the device is right.
    const first = stepOfDevice(call.keyring, device, call.required('AuthenticationCode1', CODE))
    const second =
      first === null ? null : stepOfDevice(call.keyring, device, call.required('AuthenticationCode2', CODE), first)
    if (first === null || second !== first + 1)
      throw new IamError('InvalidAuthenticationCode', 403, 'These are not two consecutive codes of this device.')
    await call.client.query(
      'UPDATE mfa_devices SET user_id = $3, last_step = $4, enabled_at = now() WHERE tenant_id = $1 AND name = $2',
      [call.tenantId, device.name, user.id, second],
    )
    return {}
  },
  async ListMFADevices(call) {
    const user = await call.identity('user', call.userName())
    return call.page(
      'MFADevices',
      async (after, limit) => {
        const { rows } = await call.client.query<DeviceRow>(
          'SELECT * FROM mfa_devices WHERE user_id = $1 AND name > $2 ORDER BY name LIMIT $3',
          [user.id, after, limit],
        )
        return rows
      },
      ({ name }) => name,
      (device) => ({
        UserName: user.name,
        SerialNumber: arnOf(call, device),
        EnableDate: device.enabled_at ?? undefined,
      }),
    )
  },
  async ListVirtualMFADevices(call) {
    call.demand(call.arn('mfa/'))
    const assigned =
      { Assigned: true, Unassigned: false, Any: null }[
        call.optional('AssignmentStatus', /^(Assigned|Unassigned|Any)$/) ?? 'Any'
      ] ?? null
    return call.page(
      'VirtualMFADevices',
      async (after, limit) => {
        const { rows } = await call.client.query<DeviceRow & { user_name: string | null; user_path: string }>(
          `SELECT d.*, i.name AS user_name, i.path AS user_path
           FROM mfa_devices d LEFT JOIN identities i ON i.id = d.user_id
         WHERE d.tenant_id = $1 AND d.name > $2 AND ($3::boolean IS NULL OR (d.user_id IS NOT NULL) = $3)
         ORDER BY d.name LIMIT $4`,
          [call.tenantId, after, assigned, limit],
        )
        return rows
      },
      ({ name }) => name,
      (device): IamResult => ({
        SerialNumber: arnOf(call, device),
        EnableDate: device.enabled_at ?? undefined,
        User:
          device.user_name === null
            ? undefined
            : {
                UserName: device.user_name,
                UserId: device.user_id ?? '',
                Arn: call.arnOf({ kind: 'user', path: device.user_path, name: device.user_name }),
              },
      }),
    )
  },
  async DeactivateMFADevice(call) {
    const user = await call.changed('user', call.userName())
    const device = await named(call)
    if (device.user_id !== user.id)
      throw noSuchEntity(`MFA Device ${device.name} does not belong to user ${user.name}.`)
    await call.client.query(
      'UPDATE mfa_devices SET user_id = NULL, enabled_at = NULL WHERE tenant_id = $1 AND name = $2',
      [call.tenantId, device.name],
    )
    return {}
  },
  async DeleteVirtualMFADevice(call) {
    call.demand(call.required('SerialNumber', SERIAL_NUMBER))
    const device = await named(call)
    if (device.user_id !== null) throw deleteConflict('MFA device currently in use. Deactivate it first.')
    await call.client.query('DELETE FROM mfa_devices WHERE tenant_id = $1 AND name = $2', [call.tenantId, device.name])
    return {}
  },
}

export const CODE = /^\d{6}$/
export const SERIAL_NUMBER = /^[\w+=/:,.@-]{9,256}$/

async function named(call: IamCall): Promise<DeviceRow> {
  const serial = call.required('SerialNumber', SERIAL_NUMBER)
  const name = serial.slice(serial.lastIndexOf('/') + 1)
  const {
    rows: [found],
  } = await call.client.query<DeviceRow>('SELECT * FROM mfa_devices WHERE tenant_id = $1 AND name = $2', [
    call.tenantId,
    name,
  ])
  if (found !== undefined && arnOf(call, found) === serial) return found
  if (!serial.startsWith(call.arn('mfa/')))
    throw validationError('SerialNumber must be the ARN of a virtual MFA device of this account.')
  throw noSuchEntity(`VirtualMFADevice with serial number ${serial} does not exist.`)
}
