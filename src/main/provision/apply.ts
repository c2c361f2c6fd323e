/** Makes the deployment match a provisioning file. README.md has the rules. */
import { isDeepStrictEqual } from 'node:util'
import type { ClientBase, ClientConfig } from 'pg'
import { AdminError } from '../../shared/admin-error.ts'
import type { Quota } from '../../shared/quota.ts'
import { createTenant } from '../admin/tenants.ts'
import { insertAudit } from '../directory/audit-log.ts'
import { setTenantQuota, TENANT_QUOTA } from '../directory/quotas.ts'
import { withClient } from '../postgres/connection.ts'
import { applyBucket, type RegionalStep } from './buckets.ts'
import { planClasses } from './classes.ts'
import type { ProvisionFile, WantedTenant } from './file.ts'
import { applyIdentities } from './identities.ts'
import { checkedAt, isRefusal } from './mistakes.ts'
import type { Change, Target, TenantRun } from './run.ts'

export interface ApplyOptions extends Target {
  global: ClientConfig
  /** Who applies the file, and by which command or setting. Both are for the audit log. */
  by: { actor: string; action: string }
  /** Only find the changes and the mistakes. @default false */
  dryRun?: boolean
}

/** The advisory lock that lets one run work at a time. It is 'anvilpro' in ASCII. */
const PROVISION_LOCK = '0x616e76696c70726f'
/** Postgres ends a connection that is silent for so long. So a host that dies during a run does not keep the lock. */
const MAX_SILENCE = '2min'

/**
 * Changes what differs from the file. Any number of processes may do this at once.
 * @returns the changes, which are none if the deployment matches the file
 * @throws ProvisionError if the file does not fit the deployment. Nothing has changed then.
 * @throws AdminError if somebody else has changed a bucket during the run
 */
export function applyProvisionFile(file: ProvisionFile, options: ApplyOptions): Promise<Change[]> {
  // Closing the connection releases the lock, and rolls back a transaction that was not committed.
  return withClient(options.global, async (client) => {
    await client.query(
      `SET idle_session_timeout = '${MAX_SILENCE}'; SET idle_in_transaction_session_timeout = '${MAX_SILENCE}'`,
    )
    await client.query(`SELECT pg_advisory_lock(${PROVISION_LOCK})`)
    await client.query('BEGIN')
    const classes = await planClasses(file.storageClasses, options)
    const { changes: ofTenants, steps } = await changeDirectory(client, file, { ...options, classNames: classes.names })
    const changes = [...classes.changes, ...ofTenants]
    if (options.dryRun === true) return changes
    for (const { tenant, resource, action } of changes) {
      const details = { file: file.path, tenant, change: action }
      await insertAudit(client, { ...options.by, tenantId: null, address: '', resource, details })
    }
    await client.query('COMMIT')
    await classes.run()
    await runRegionalSteps(steps)
    return changes
  })
}

/** Makes all changes in the global database, and plans those in the regional databases. */
async function changeDirectory(
  client: ClientBase,
  { tenants }: ProvisionFile,
  target: Target & Pick<TenantRun, 'classNames'>,
): Promise<{ changes: Change[]; steps: RegionalStep[] }> {
  const changes: Change[] = []
  const runs = new Map<WantedTenant, TenantRun>()
  // All tenants come first and all buckets last, because a policy may name the account or a user of any tenant.
  for (const tenant of tenants) {
    const note = (resource: string, action: string): void =>
      void changes.push({ tenant: tenant.name, resource, action })
    const tenantId = await checkedAt(tenant.place, () => applyTenant(client, tenant, note))
    runs.set(tenant, { ...target, client, tenantId, note })
  }
  for (const [tenant, run] of runs) await applyIdentities(run, tenant.value)
  const steps: RegionalStep[] = []
  for (const [tenant, run] of runs)
    for (const bucket of tenant.value.buckets ?? []) steps.push(...(await applyBucket(run, bucket)))
  return { changes, steps }
}

/** Creates the tenant, sets its quota, and returns its id. Locks the tenant, as each change by the IAM API does. */
async function applyTenant(
  client: ClientBase,
  { name, value }: WantedTenant,
  note: TenantRun['note'],
): Promise<number> {
  const {
    rows: [present],
  } = await client.query<{ id: number; quota: Quota | null }>(
    `SELECT id, ${TENANT_QUOTA} AS quota FROM tenants t WHERE name = $1 FOR NO KEY UPDATE`,
    [name],
  )
  const { id } = present ?? (await createTenant(client, name))
  if (present === undefined) note(`tenant ${name}`, 'create')
  if (value.quota !== undefined && !isDeepStrictEqual(value.quota.value, present?.quota ?? {})) {
    await setTenantQuota(client, name, value.quota.value)
    note(`tenant ${name}`, 'set quota')
  }
  return id
}

/** Runs all steps, also after one was refused. A step is refused only if its bucket has changed since the plan. */
async function runRegionalSteps(steps: RegionalStep[]): Promise<void> {
  const refused: string[] = []
  for (const { bucket, run } of steps) {
    await run().catch((error: unknown) => {
      if (!isRefusal(error)) throw error
      refused.push(`${bucket} (${error.message})`)
    })
  }
  if (refused.length > 0)
    throw new AdminError(`the file was applied, except to buckets that were changed meanwhile: ${refused.join(', ')}`)
}
