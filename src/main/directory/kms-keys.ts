/** The keys of a tenant for SSE-KMS, as its buckets have them. */
import { accountOf } from '../access/index.ts'
import type { KmsKey } from './contract.ts'

/** As the database has it, in JSON. */
export interface KmsKeyRow {
  name: string
  secret_key_ids: string[]
  secrets: string[]
  disabled: boolean
}

/** What a request gets that names no key. Every tenant has it, and it needs no row. */
const MANAGED = 'aws/s3'

export function kmsKeysOf(tenantId: number, region: string, rows: readonly KmsKeyRow[] | null): KmsKey[] {
  const key = (name: string): KmsKey => ({
    name,
    arn: `arn:aws:kms:${region}:${accountOf(tenantId)}:key/${name}`,
    disabled: false,
    secrets: null,
    purpose: kmsKeyPurpose(tenantId, name),
  })
  return [
    key(MANAGED),
    ...(rows ?? []).map(({ name, secret_key_ids, secrets, disabled }) => ({
      ...key(name),
      disabled,
      secrets: secrets.map((wrapped, i) => ({ keyId: secret_key_ids[i]!, wrapped })),
    })),
  ]
}

/** Binds a wrapped secret to its key. */
export const kmsKeyPurpose = (tenantId: number, name: string): string => `kms-key/${tenantId}/${name}`
