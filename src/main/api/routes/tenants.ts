/**
 * The routes with which operators manage tenants and apps (users with an access key). Other people cannot call these
 * routes. They manage the users of their own tenant through the IAM API.
 */
import { createApp, deleteApp, listApps, setAppDisabled, setRateLimit } from '../../admin/apps.ts'
import { createTenant, deleteTenant, listTenants, requireName, tenantId } from '../../admin/tenants.ts'
import { setTenantQuota } from '../../directory/quotas.ts'
import { quotaLimits } from './buckets.ts'
import { route, type Routes } from './route.ts'
import { flag, integer, list, nullable, object, optional, text } from './schema.ts'

const OPERATORS = { access: 'operators' } as const
const name = text({ max: 63 })

const tenant = object({
  id: integer(),
  name,
  apps: integer(),
  buckets: integer(),
  quota: nullable(object({ bytes: optional(integer()), objects: optional(integer()) })),
  createdMs: integer(),
})
const NO_LIMIT = 'null means no limit.'
const rateLimit = object({
  requests: nullable(integer({ min: 1, max: 2 ** 31 - 1, about: NO_LIMIT })),
  bytes: nullable(integer({ min: 1, about: NO_LIMIT })),
})
const app = object({
  clientId: text({ about: 'The access key.' }),
  tenant: name,
  name,
  disabled: flag(),
  state: text({ about: 'active, disabled, user-disabled or expired. Only an active key works.' }),
  secrets: integer({ about: 'How many secrets are valid. There are 2 while the secret rotates.' }),
  grants: integer(),
  rateLimit: nullable(object({ requests: optional(integer()), bytes: optional(integer()) })),
  createdMs: integer(),
})
const withMs = <T extends { createdAt: Date }>({ createdAt, ...rest }: T) => ({
  ...rest,
  createdMs: createdAt.getTime(),
})

export const tenantRoutes: Routes = {
  ListTenants: route({
    at: 'GET /tenants',
    summary: 'All tenants',
    ...OPERATORS,
    result: list(tenant, { max: 100_000 }),
    run: async ({ directory }) => (await directory.inquire(listTenants)).map(withMs),
  }),
  CreateTenant: route({
    at: 'POST /tenants',
    summary: 'Create a tenant',
    ...OPERATORS,
    body: object({ name }),
    result: object({ id: integer(), name }),
    run: ({ directory, body }) => directory.administer((client) => createTenant(client, requireName(body.name))),
  }),
  SetTenantQuota: route({
    at: 'PUT /tenants/{tenant}/quota',
    summary: 'Limit what all buckets of a tenant may hold together',
    ...OPERATORS,
    body: quotaLimits,
    run: ({ directory, path, body }) => directory.administer((client) => setTenantQuota(client, path['tenant']!, body)),
  }),
  DeleteTenant: route({
    at: 'DELETE /tenants/{tenant}',
    summary: 'Delete a tenant without apps and buckets',
    ...OPERATORS,
    run: ({ directory, path }) => directory.administer((client) => deleteTenant(client, path['tenant']!)),
  }),
  ListApps: route({
    at: 'GET /apps',
    summary: 'The access keys of all tenants, or of one',
    ...OPERATORS,
    query: object({ tenant: optional(name) }),
    result: list(app, { max: 100_000 }),
    run: async ({ directory, query }) =>
      (await directory.inquire((client) => listApps(client, query.tenant ?? null))).map(withMs),
  }),
  CreateApp: route({
    at: 'POST /apps',
    summary: 'Create an app. Its secret is shown only once',
    ...OPERATORS,
    body: object({
      tenant: name,
      name,
      root: optional(flag('The app may do everything in its tenant, and manage its users.')),
    }),
    result: object({ accessKey: text(), secretKey: text() }),
    run: ({ directory, body }) =>
      directory.administer(async (client, keyring) =>
        createApp(client, keyring, {
          tenantId: await tenantId(client, body.tenant),
          name: requireName(body.name),
          root: body.root === true,
        }),
      ),
  }),
  SetAppDisabled: route({
    at: 'PUT /apps/{app}/disabled',
    summary: 'Refuse the requests of an access key and the password of its user, or accept them again',
    ...OPERATORS,
    body: object({ disabled: flag() }),
    run: ({ directory, path, body }) =>
      directory.administer((client) => setAppDisabled(client, path['app']!, body.disabled)),
  }),
  SetRateLimit: route({
    at: 'PUT /apps/{app}/rate-limit',
    summary: 'Limit how many requests and bytes each node allows an access key in a second',
    ...OPERATORS,
    body: rateLimit,
    run: ({ directory, path, body }) => directory.administer((client) => setRateLimit(client, path['app']!, body)),
  }),
  DeleteApp: route({
    at: 'DELETE /apps/{app}',
    summary: 'Delete the user of an access key, with all that it has. Buckets stay',
    ...OPERATORS,
    run: ({ directory, path }) => directory.administer((client) => deleteApp(client, path['app']!)),
  }),
}
