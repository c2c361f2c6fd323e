/** Writes the command that runs now into the audit log. */
import type { ClientBase } from 'pg'
import { auditDetails, insertAudit } from '../../directory/audit-log.ts'
import { parseDatabaseUrl } from '../../../shared/database-url.ts'
import { operatorName } from '../operator.ts'

let audited: { action: string; details: Record<string, string> } | null = null
let changes = false

/** Whether the command that runs now may change something. */
export const mayChange = (): boolean => changes

/** Remembers the command until `noteCommand`. */
export function auditCommand(action: string, given: Record<string, unknown>): void {
  changes = true
  audited = {
    action,
    details: auditDetails(
      Object.entries(given).map(([name, value]) => [
        name,
        withoutPassword(typeof value === 'string' ? value : JSON.stringify(value)),
      ]),
    ),
  }
}

/** Call this when the command has changed the global database. The entry is written only once. */
export async function noteCommand(client: ClientBase): Promise<void> {
  if (audited === null) return
  const command = audited
  audited = null
  await insertAudit(client, { tenantId: null, actor: operatorName(), address: '', resource: '', ...command })
}

function withoutPassword(value: string): string {
  const database = parseDatabaseUrl(value)
  return database === null
    ? value.replaceAll(/(:\/\/[^:/@\s]*):[^@/\s]*@/g, '$1:…@')
    : `${database.server}/${database.database}`
}
