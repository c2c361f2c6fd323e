/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListBuckets.html */
import { TimeSlices } from '../../../../shared/time-slices.ts'
import type { Caller, ListedBucket } from '../../../directory/contract.ts'
import { canonicalIdOf } from '../../../access/index.ts'
import { accessDenied, invalidArgument } from '../../../s3/errors.ts'
import { xmlAnswer } from '../../http/answer.ts'
import { regionForClients } from '../../../../shared/s3/region.ts'
import { element, parent, s3Document } from '../../../s3/xml/writer.ts'
import { decodeToken, encodeToken } from '../continuation-token.ts'
import type { Call, Operation } from '../operation.ts'

const MAX_BUCKETS = 10_000
/** How many buckets are read from the directory in one query. */
const PAGE = 1000

/** Shows the tenant's buckets that the caller may see. */
export const listBuckets: Operation = {
  name: 'ListBuckets',
  access: 's3:ListAllMyBuckets',
  checksAccess: true,
  signed: true,
  withoutBucket: true,
  async run(call) {
    const caller = call.caller()
    const prefix = call.query.get('prefix') ?? ''
    const scope = `buckets ${caller.tenantId} ${prefix}`
    const token = call.query.get('continuation-token')
    const limit = maxBuckets(call)
    const visible = await visibleBuckets(
      call,
      caller,
      prefix,
      token === undefined ? '' : decodeToken(token, scope),
      limit,
    )
    if (
      visible.length === 0 &&
      call.permissions.denies({ ...call.intent, bucket: { name: '*', tenantId: caller.tenantId } })
    )
      throw accessDenied()
    const page = visible.slice(0, limit)
    const next = visible.length > limit ? encodeToken(page.at(-1)!.name, scope) : null
    return xmlAnswer(
      s3Document(
        'ListAllMyBucketsResult',
        parent(
          'Owner',
          element('ID', canonicalIdOf(caller.tenantId)) + element('DisplayName', `tenant-${caller.tenantId}`),
        ) +
          parent('Buckets', page.map((bucket) => bucketXml(call, bucket)).join('')) +
          element('ContinuationToken', next) +
          (prefix === '' ? '' : element('Prefix', prefix)),
      ),
    )
  },
}

function maxBuckets(call: Call): number {
  const text = call.query.get('max-buckets') ?? String(MAX_BUCKETS)
  const limit = /^\d{1,9}$/.test(text) ? Number(text) : 0
  if (limit >= 1 && limit <= MAX_BUCKETS) return limit
  throw invalidArgument(`Argument max-buckets must be an integer between 1 and ${MAX_BUCKETS}`, 'max-buckets', text)
}

/** Lists the buckets that the caller may see. Returns up to `limit + 1`: an extra bucket shows that more follow. */
async function visibleBuckets(
  call: Call,
  caller: Caller,
  prefix: string,
  after: string,
  limit: number,
): Promise<ListedBucket[]> {
  const region = call.query.get('bucket-region')
  const visible: ListedBucket[] = []
  const slices = new TimeSlices()
  for (let from = after; visible.length <= limit;) {
    const page = await call.directory.listBuckets(caller.tenantId, { prefix, after: from, limit: PAGE })
    for (const bucket of page) {
      if (region !== undefined && region !== regionForClients(bucket.region)) continue
      await slices.pause()
      if (call.permissions.allows({ action: 's3:ListAllMyBuckets', bucket })) visible.push(bucket)
    }
    if (page.length < PAGE) break
    from = page.at(-1)!.name
  }
  return visible.slice(0, limit + 1)
}

const bucketXml = (call: Call, bucket: ListedBucket): string =>
  parent(
    'Bucket',
    element('Name', bucket.name) +
      element('CreationDate', call.listedTime(bucket.createdMs)) +
      element('BucketRegion', regionForClients(bucket.region)),
  )
