/** /api/v1: the JSON API for the browser app and for scripts. openapi.ts makes its OpenAPI document. */
import { decodeLeniently } from '../../../shared/text-file.ts'
import { MAX_IAM_BODY_BYTES } from '../../../shared/limits.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { OidcClient } from '../../../shared/oidc-client.ts'
import { TimeSlices } from '../../../shared/time-slices.ts'
import type { Session } from '../../directory/contract.ts'
import { auditDetails } from '../../directory/audit-log.ts'
import { isOperator, notAnOperator } from '../../directory/operators.ts'
import type { CachedDirectory } from '../../directory/index.ts'
import type { Maintenance } from '../../maintenance/maintenance.ts'
import type { JournalTable } from '../../metadata/contract.ts'
import type { Invitation } from '../../joining/contract.ts'
import type { TrafficStep } from '../../observability/traffic.ts'
import type { FrontContext, Request } from '../../gateway/index.ts'
import { type Answer, emptyAnswer, jsonAnswer } from '../../gateway/http/answer.ts'
import { bufferSource } from '../../gateway/http/source-stream.ts'
import type { OperatedRegion } from '../../admin/region.ts'
import type { Keyring } from '../../secrets/keyring.ts'
import { openApiDocument } from './openapi.ts'
import { Problem } from './problem.ts'
import type { Access, Route, Routes, SignedIn } from './route.ts'
import { auditRoutes } from './audit.ts'
import { bucketRoutes } from './buckets.ts'
import { clusterRoutes, type clusterStatus } from './cluster.ts'
import { commandLineRoutes } from './command-line.ts'
import { openIdRoutes } from './openid.ts'
import { operationRoutes, type scrubbing } from './operations.ts'
import { ownAccessRoutes } from './own-access.ts'
import { isText, type TypeOf } from './schema.ts'
import { sessionRoutes } from './session.ts'
import { shareRoutes } from './share.ts'
import { tenantRoutes } from './tenants.ts'

export interface ApiComponents {
  logger: Logger
  directory: CachedDirectory
  keyring: Keyring
  /** The OpenID Connect providers that users can sign in with. */
  oidcClients: readonly OidcClient[]
  cluster: ClusterSource
  /** The S3 endpoint of this node. It is used for regions whose endpoint is not known. */
  s3Endpoint(): string
}

/** The region's status, events, traffic and background work, as this node provides them to the API. */
export interface ClusterSource {
  status(): Promise<TypeOf<typeof clusterStatus>>
  journal: Pick<JournalTable, 'list' | 'last'>
  /**
   * Returns the region's traffic after `afterMs`, with one data point for every ten seconds. `nodes` is the number of
   * nodes whose traffic is included. Nodes that do not answer in time are left out.
   */
  traffic(afterMs: number): Promise<{ nodes: number; steps: TrafficStep[] }>
  /** Makes an invitation for new hosts. */
  invite(wanted: { validMs?: number; uses?: number }): Promise<Invitation>
  region: Omit<OperatedRegion, 'by'>
  background(): Pick<ReturnType<Maintenance['status']>, 'tasks' | 'removalPaused'>
  /** Asks all nodes how far they have scrubbed their drives. */
  scrubbing: () => Promise<TypeOf<typeof scrubbing>>
}

export const routes: Routes = {
  ...sessionRoutes,
  ...ownAccessRoutes,
  ...commandLineRoutes,
  ...openIdRoutes,
  ...bucketRoutes,
  ...shareRoutes,
  ...clusterRoutes,
  ...operationRoutes,
  ...tenantRoutes,
  ...auditRoutes,
}

const document = openApiDocument(routes)
const PREFIX = '/api/v1'
const table = Object.entries(routes).map(([name, route]) => {
  const [method = '', path = ''] = route.at.split(' ')
  return { name, method, form: new RegExp(`^${path.replace(/\{(\w+)\}/g, '(?<$1>[^/]+)')}$`), route }
})

export async function answerApi(
  components: ApiComponents,
  request: Request,
  context: FrontContext,
  session: Session | null,
): Promise<Answer> {
  const { head } = request
  if (head.method === 'GET' && head.rawPath === `${PREFIX}/openapi.json`) return jsonAnswer(document, 200)
  const { name, route, path } = find(head.method, head.rawPath)
  const memory = context.admit(session?.caller ?? null)
  const signedIn = session === null ? null : describe(session, context)
  if (route.access !== 'anybody') demand(name, route.access, signedIn)
  const headers: [string, string][] = []
  const query = route.query?.read(Object.fromEntries(new URLSearchParams(head.rawQuery)), 'The query')
  const body = route.body?.read(parsed(await request.body.collect(MAX_IAM_BODY_BYTES, memory)), 'The body')
  const result = await route.run({
    ...components,
    head,
    path,
    signedIn,
    headers,
    clientAddress: context.clientAddress,
    stranger: context.permissions(null),
    query,
    body,
  })
  if (route.access === 'operators' && head.method !== 'GET')
    await writeDown(components, name, signedIn!, {
      ...path,
      ...(query as object | undefined),
      ...(body as object | undefined),
    })
  const answer =
    route.redirects === true
      ? emptyAnswer(303, [['Location', result as string]])
      : route.result === undefined
        ? emptyAnswer(204)
        : await resultAnswer(result)
  return { ...answer, headers: [...answer.headers, ...headers] }
}

/**
 * Serializes a result as JSON. A list may have megabytes, so it is serialized item by item, with pauses for other
 * requests.
 */
async function resultAnswer(result: unknown): Promise<Answer> {
  if (!Array.isArray(result)) return jsonAnswer(result, 200)
  const slices = new TimeSlices()
  const pieces = [Buffer.from('[')]
  for (const [i, item] of result.entries()) {
    await slices.pause()
    pieces.push(Buffer.from(`${i === 0 ? '' : ','}${JSON.stringify(item)}`))
  }
  const json = Buffer.concat([...pieces, Buffer.from(']\n')])
  return {
    status: 200,
    headers: [
      ['Cache-Control', 'no-store'],
      ['Content-Type', 'application/json'],
    ],
    body: { kind: 'source', source: bufferSource(json), length: json.length },
  }
}

/**
 * Adds a change to the audit log. If that fails, the entry goes to the node's log instead. The request still succeeds,
 * because the change is already made.
 */
async function writeDown(
  { directory, logger }: ApiComponents,
  name: string,
  { caller, permissions: { arn, address } }: SignedIn,
  values: object,
): Promise<void> {
  const details = auditDetails(
    Object.entries(values).map(([key, value]) => [key, typeof value === 'string' ? value : JSON.stringify(value)]),
  )
  const entry = { tenantId: caller.tenantId, actor: arn, address, action: `anvil:${name}`, resource: '', details }
  try {
    await directory.audit(entry)
  } catch (error) {
    logger.error({ err: error, ...entry }, 'a change by an operator is missing in the audit log')
  }
}

/** Adds the permissions to a session. */
function describe(session: Session, context: FrontContext): SignedIn {
  const { tenant = '' } = session.caller
  const permissions = context.permissions(session.caller)
  return {
    ...session,
    tenant,
    permissions,
    operates: (name) => isOperator(session.caller, permissions, name),
  }
}

function demand(name: string, access: Access, signedIn: SignedIn | null): void {
  if (signedIn === null) throw new Problem(401, 'NotSignedIn', 'Sign in first: POST /api/v1/session.')
  if (access === 'operators' && !signedIn.operates(name)) {
    throw new Problem(403, 'NotAnOperator', notAnOperator(name))
  }
}

function find(method: string, rawPath: string): { name: string; route: Route; path: Record<string, string> } {
  const asked = rawPath.slice(PREFIX.length)
  const found = rawPath.startsWith(`${PREFIX}/`) ? table.filter(({ form }) => form.test(asked)) : []
  if (found.length === 0)
    throw new Problem(404, 'NotFound', `There is nothing at this address. ${PREFIX}/openapi.json lists what there is.`)
  const one = found.find((each) => each.method === method)
  if (one === undefined)
    throw new Problem(405, 'MethodNotAllowed', `This address answers ${found.map((each) => each.method).join(', ')}.`)
  return {
    ...one,
    path: Object.fromEntries(
      Object.entries(one.form.exec(asked)?.groups ?? {}).map(([name, value]) => [name, decoded(value)]),
    ),
  }
}

function parsed(body: Buffer): unknown {
  try {
    return JSON.parse(decodeLeniently(body))
  } catch {
    throw new Problem(400, 'InvalidRequest', 'The body must be JSON.')
  }
}

function decoded(text: string): string {
  let value: string
  try {
    value = decodeURIComponent(text)
  } catch {
    throw new Problem(400, 'InvalidRequest', 'The path has a broken percent escape.')
  }
  if (!isText(value)) throw new Problem(400, 'InvalidRequest', 'The path has a NUL character.')
  return value
}
