/**
 * The audit log. Operators see the changes in the whole deployment. Other people see those of their own tenant, if
 * their policies allow it.
 */
import { MAX_HEADERS_BYTES } from '../../../shared/limits.ts'
import { selectAudit } from '../../directory/audit-log.ts'
import { Problem } from './problem.ts'
import { route, type Routes } from './route.ts'
import { integer, list, nullable, object, optional, record, text } from './schema.ts'

export const auditEntry = object({
  id: integer(),
  timeMs: integer(),
  tenantId: nullable(
    integer({ about: 'The tenant of the person who made the change. It is null for a command of an operator.' }),
  ),
  actor: text({ max: 4096 }),
  address: text(),
  action: text({ max: 4096 }),
  resource: text({ max: 4096 }),
  details: record(text({ max: MAX_HEADERS_BYTES, about: 'A parameter, a header, or the beginning of a document.' })),
})

export const auditRoutes: Routes = {
  ListAudit: route({
    at: 'GET /audit',
    summary: 'Who changed users, keys, policies, tenants and buckets, the latest first',
    access: 'people who are signed in',
    query: object({
      before: optional(integer({ about: 'Only entries before the entry with this id.' })),
      limit: optional(integer({ min: 1, max: 1000, about: 'The default is 100.' })),
    }),
    result: list(auditEntry),
    async run({ directory, signedIn, query: { before, limit = 100 } }) {
      const { permissions, operates } = signedIn!
      if (!permissions.allows('anvil:ListAudit', '*'))
        throw new Problem(403, 'AccessDenied', 'Your policies do not allow anvil:ListAudit.')
      const found = await directory.inquire((client) =>
        selectAudit(client, {
          tenantId: operates('ListAudit') ? null : permissions.tenantId,
          before: before ?? null,
          limit,
        }),
      )
      return found.map(({ time, details = {}, ...rest }) => ({ ...rest, timeMs: time.getTime(), details }))
    },
  }),
}
