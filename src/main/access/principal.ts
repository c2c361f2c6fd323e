/**
 * Maps Anvil's tenants and users to the names in AWS's policies. A tenant is an account, and a user has an ARN in it.
 */
import { createHash } from 'node:crypto'

/** Who sends a request. */
export interface Principal {
  /** The account number of twelve digits, or '' if the principal is a service. */
  account: string
  /** The ARN of the user or session, or the name of a service. */
  arn: string
  /** If `arn` is a session of a role: the ARN of that role. Policies can name either. */
  role?: string
  /** The principal is the root user of its account. */
  isRoot?: boolean
}

export interface PrincipalNames {
  tenantId: number
  name: string
  /**
   * The IAM path of the user or role.
   * @default /
   */
  path?: string
  /** Set only for roles: the name of the session. */
  roleSession?: string
}

/** Whether credentials work at this time. */
export const isActive = ({ disabled, expiresMs }: { disabled: boolean; expiresMs?: number }, nowMs: number): boolean =>
  !disabled && (expiresMs === undefined || nowMs < expiresMs)

export const accountOf = (tenantId: number): string => String(tenantId).padStart(12, '0')

export const principalOf = ({ tenantId, name, path = '/', roleSession }: PrincipalNames): Principal => {
  const account = accountOf(tenantId)
  if (roleSession === undefined) return { account, arn: `arn:aws:iam::${account}:user${path}${name}` }
  return {
    account,
    arn: `arn:aws:sts::${account}:assumed-role/${name}/${roleSession}`,
    role: `arn:aws:iam::${account}:role${path}${name}`,
  }
}

/**
 * What GetCallerIdentity returns as `UserId`, and the value of `aws:userid`. It is the same for all credentials of a
 * user.
 */
export function userIdOf(caller: { clientId: string; userId?: string; roleSession?: string } | null): string {
  if (caller === null) return 'anonymous'
  const id = caller.userId ?? caller.clientId
  return caller.roleSession === undefined ? id : `${id}:${caller.roleSession}`
}

/**
 * Returns a tenant's canonical user id, which S3 uses in ACLs and listings. `unknownPrincipal` in directory/buckets.ts
 * computes the same hash in SQL, so change both together.
 */
export const canonicalIdOf = (tenantId: number): string =>
  createHash('sha256').update(`anvil tenant ${tenantId}`).digest('hex')
