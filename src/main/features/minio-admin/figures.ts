/** `mc admin info`, `mc quota`, and the usage that `mc stat` shows. */
import type { Held } from '../../../shared/quota.ts'
import { regionForClients } from '../../../shared/s3/region.ts'
import { TimeSlices } from '../../../shared/time-slices.ts'
import type { Bucket } from '../../directory/contract.ts'
import { isOperator, notAnOperator } from '../../directory/operators.ts'
import { jsonAnswer } from '../../gateway/http/answer.ts'
import { noSuchBucket, S3Error } from '../../s3/errors.ts'
import type { AdminCall, AdminRoutes, RegionStatus } from './call.ts'
import { invalid } from './fields.ts'

/** How many buckets are counted in one query. */
const PAGE = 100
/** The states of drives that can be read. MinIO calls such a drive `ok`. */
const READABLE: ReadonlySet<string> = new Set(['online', 'full', 'drained'])

/** MinIO knows only `online` and `offline`. These health checks name the nodes and drives that are offline. */
const OUT_OF_USE: ReadonlySet<string> = new Set(['node-down', 'node-unreachable', 'node-refused', 'drive-down'])

export const figureRoutes: AdminRoutes = {
  'GET info': {
    needs: [],
    async run(call) {
      requireOperator(call, 'GetStatus')
      const status = await call.figures.status()
      const info = {
        mode: 'online',
        region: regionForClients(call.figures.region),
        deploymentID: status.deploymentId,
        ...(await countsOf(call, status)),
        ...serversOf(status),
      }
      return jsonAnswer(info, 200)
    },
  },
  'GET datausageinfo': {
    needs: [],
    async run(call) {
      const usage = await usageByBucket(call)
      const total = sumOf(usage)
      const ofBuckets = [...usage].map(([name, { objects, bytes }]) => [name, { size: bytes, objectsCount: objects }])
      const info = {
        lastUpdate: new Date(),
        objectsCount: total.objects,
        objectsTotalSize: total.bytes,
        bucketsCount: usage.size,
        bucketsUsageInfo: Object.fromEntries(ofBuckets) as object,
      }
      return jsonAnswer(info, 200)
    },
  },
  'GET get-bucket-quota': {
    needs: [],
    async run(call) {
      requireOperator(call, 'GetBucketQuota')
      const bytes = (await ownBucket(call)).configuration.quota?.bytes
      return jsonAnswer(
        bytes === undefined ? { quota: 0, size: 0 } : { quota: bytes, size: bytes, quotatype: 'hard' },
        200,
      )
    },
  },
  'PUT set-bucket-quota': {
    needs: [],
    async run(call) {
      requireOperator(call, 'SetBucketQuota')
      const { id, name } = await ownBucket(call)
      const body = await call.plainBody()
      if ((body.text('quotatype') ?? 'hard') !== 'hard' || body.count('rate') > 0 || body.count('requests') > 0)
        throw invalid('Anvil has only hard quotas for the size of a bucket.')
      const bytes = Math.max(body.count('size'), body.count('quota'))
      // MinIO has no limit for the number of objects, so such a limit stays.
      await call.request.directory.configureBucket(id, 'quota', ({ configuration }) => {
        const quota = JSON.stringify({ bytes: bytes === 0 ? undefined : bytes, objects: configuration.quota?.objects })
        return quota === '{}' ? null : quota
      })
      await auditQuota(call, name, bytes)
    },
  },
}

/** Without a database, the answer still shows the servers. */
async function countsOf(call: AdminCall, { metadata, health }: RegionStatus): Promise<object> {
  const isAway = metadata.global.state !== 'ok' || metadata.regional.state !== 'ok'
  if (isAway || health.checks.some(({ name }) => name === 'database-slow' || name === 'further-database-away')) {
    const error = 'a database does not answer'
    return { buckets: { count: 0, error }, objects: { count: 0, error }, usage: { size: 0, error } }
  }
  const usage = await usageByBucket(call)
  const { objects, bytes } = sumOf(usage)
  return { buckets: { count: usage.size }, objects: { count: objects }, usage: { size: bytes } }
}

function requireOperator({ request: { caller, permissions } }: AdminCall, operation: string): void {
  if (!isOperator(caller, permissions, operation)) throw new S3Error('AccessDenied', 403, notAnOperator(operation))
}

async function ownBucket(call: AdminCall): Promise<Bucket> {
  const name = call.parameter('bucket')
  const bucket = await call.request.directory.bucket(name)
  if (bucket?.tenantId !== call.request.caller.tenantId) throw noSuchBucket(name)
  return bucket
}

/** The change is already made, so a failure here does not fail the request. The entry then goes to the node's log. */
async function auditQuota({ request }: AdminCall, bucket: string, bytes: number): Promise<void> {
  const { tenantId, arn: actor, address } = request.permissions
  const details = { bucket, bytes: bytes === 0 ? 'null' : String(bytes) }
  const entry = { tenantId, actor, address, action: 'anvil:SetBucketQuota', resource: '', details }
  try {
    await request.directory.audit(entry)
  } catch (error) {
    request.logger.error({ err: error, ...entry }, 'a change by an operator is missing in the audit log')
  }
}

/** Counts the buckets of this region that ListBuckets would show to the caller. */
async function usageByBucket({ request, figures }: AdminCall): Promise<Map<string, Held>> {
  const { directory, caller, permissions } = request
  const usage = new Map<string, Held>()
  const slices = new TimeSlices()
  for (let after = ''; ;) {
    request.requireClient()
    const page = await directory.listBuckets(caller.tenantId, { after, limit: PAGE })
    const names: string[] = []
    for (const { name, region } of page) {
      await slices.pause()
      if (region === figures.region && permissions.allows('s3:ListAllMyBuckets', `arn:aws:s3:::${name}`))
        names.push(name)
    }
    const found = await Promise.all(names.map((name) => directory.bucket(name)))
    const buckets = found.filter((bucket): bucket is Bucket => bucket?.tenantId === caller.tenantId)
    const counted = await figures.usage(buckets)
    for (const { id, name } of buckets) usage.set(name, counted.get(id) ?? { objects: 0, bytes: 0 })
    if (page.length < PAGE) return usage
    after = page.at(-1)!.name
  }
}

const sumOf = (usage: ReadonlyMap<string, Held>): Held =>
  usage.values().reduce((sum, one) => ({ objects: sum.objects + one.objects, bytes: sum.bytes + one.bytes }), {
    objects: 0,
    bytes: 0,
  })

/** Describes the region as one pool of MinIO, with one erasure set that has all drives. */
function serversOf({ nodes, redundancy, health }: RegionStatus): { servers: object[]; backend: object } {
  const failed = new Set(health.checks.filter(({ name }) => OUT_OF_USE.has(name)).flatMap(({ subjects }) => subjects))
  // A host in maintenance fails no check, although it is away.
  const stateOf = ({ name, state, unreachable }: RegionStatus['nodes'][number]): string =>
    state === 'alive' && !unreachable && !failed.has(name) ? 'online' : 'offline'
  const network = Object.fromEntries(nodes.map((node) => [node.name, stateOf(node)]))
  let index = 0
  const servers = nodes.map((node) => ({
    state: stateOf(node),
    endpoint: node.name,
    version: node.version,
    uptime: node.changedMs === 0 ? 0 : Math.floor((Date.now() - node.changedMs) / 1000),
    network,
    poolNumber: 1,
    poolNumbers: [1],
    drives: node.drives.map(({ id, state, path, totalBytes, freeBytes }) => ({
      uuid: id,
      endpoint: path,
      path,
      state:
        stateOf(node) === 'online' && READABLE.has(state) && !failed.has(`${node.name}:${path}`) ? 'ok' : 'offline',
      totalspace: totalBytes,
      usedspace: freeBytes < 0 ? 0 : Math.max(0, totalBytes - freeBytes),
      availspace: Math.max(0, freeBytes),
      pool_index: 0,
      set_index: 0,
      disk_index: index++,
    })),
  }))
  const drives = servers.flatMap((server) => server.drives)
  const onlineDisks = drives.filter(({ state }) => state === 'ok').length
  const backend = {
    backendType: 'Erasure',
    onlineDisks,
    offlineDisks: drives.length - onlineDisks,
    standardSCParity: Number(redundancy.code.split('+')[1] ?? 0),
    totalSets: [1],
    totalDrivesPerSet: [drives.length],
  }
  return { servers, backend }
}
