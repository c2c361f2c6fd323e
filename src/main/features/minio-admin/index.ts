/** MinIO's admin API, as a translation to IAM. README.md has the rules. */
import { identityOf } from '../../access/index.ts'
import type { MinioAdmin, MinioAdminRequest } from '../../gateway/features.ts'
import { emptyAnswer } from '../../gateway/http/answer.ts'
import { S3Error } from '../../s3/errors.ts'
import type { Listeners } from '../listening/listeners.ts'
import { AdminCall, type AdminRoute, type RegionFigures } from './call.ts'
import { Derivations } from './derivations.ts'
import { figureRoutes } from './figures.ts'
import { groupRoutes } from './groups.ts'
import { policyRoutes } from './policies.ts'
import { serviceAccountRoutes } from './service-accounts.ts'
import { traceRoutes } from './trace.ts'
import { userRoutes } from './users.ts'

const VERSION = 'v3/'

export const routes: ReadonlyMap<string, AdminRoute> = new Map(
  Object.entries({
    ...userRoutes,
    ...groupRoutes,
    ...policyRoutes,
    ...serviceAccountRoutes,
    ...figureRoutes,
    ...traceRoutes,
  }),
)

/** All gateways of a thread share one queue. */
const derivations = new Derivations()

export const minioAdmin =
  (figures: RegionFigures | null, listeners: Listeners): MinioAdmin =>
  async (request) => {
    const route = routeOf(request)
    if (route.needs.length > 0) requireSomewhere(request, route.needs)
    return (await route.run(new AdminCall(request, derivations, figures, listeners))) ?? emptyAnswer(200)
  }

function routeOf({ method, path }: MinioAdminRequest): AdminRoute {
  // MinIO answers other versions with this status and code.
  if (!path.startsWith(VERSION))
    throw new S3Error('XMinioAdminVersionMismatch', 426, "Anvil answers only version 3 of MinIO's admin API.")
  const name = `${method} ${path.slice(VERSION.length)}`
  const route = routes.get(name)
  if (route !== undefined) return route
  throw new S3Error(
    'NotImplemented',
    501,
    `Anvil does not have this part of MinIO's admin API (${name}). Use \`anvil admin\` or the console.`,
  )
}

/** Refuses a caller whose policies allow none of the actions on any resource. @throws S3Error */
function requireSomewhere({ caller, permissions }: MinioAdminRequest, actions: readonly string[]): void {
  const { policy, session, boundary } = identityOf(caller)
  const isAllowed = (action: string): boolean =>
    [policy, session, boundary].every((one) => one === null || one.allowsSomewhere(action))
  if (!actions.some(isAllowed))
    throw new S3Error(
      'AccessDenied',
      403,
      `User: ${permissions.arn} is not authorized to perform: ${actions.join(' or ')}`,
    )
}
