/** Tells people who are signed in where their access leads: their folders, and the address for S3 clients. */
import { hasBucketNameForm } from '../../../shared/s3/names.ts'
import { regionForClients } from '../../../shared/s3/region.ts'
import { TimeSlices } from '../../../shared/time-slices.ts'
import { accountOf, identityOf } from '../../access/index.ts'
import { listablePrefixes, type Lister, mentionsOf } from '../../access/listable.ts'
import { listRegions } from '../../admin/regions.ts'
import { selectBucketsNaming } from '../../directory/buckets.ts'
import type { Caller } from '../../directory/contract.ts'
import { route, type Routes, type SignedIn } from './route.ts'
import { list, object, optional, text } from './schema.ts'

/** The most buckets whose policies one request evaluates. */
const MOST_BUCKETS = 100

export const ownFolders = list(object({ bucket: text(), prefix: text({ about: 'It is empty for a whole bucket.' }) }))
export const s3Address = object({ endpoint: text(), region: text() })

export const ownAccessRoutes: Routes = {
  ListOwnFolders: route({
    at: 'GET /session/folders',
    summary: `The buckets and folders that policies name for you and that you may list, in at most ${MOST_BUCKETS} buckets`,
    access: 'people who are signed in',
    query: object({ bucket: optional(text({ max: 63, about: 'Look only in this bucket.' })) }),
    result: ownFolders,
    async run({ directory, signedIn, query }) {
      const lister = listerOf(signedIn!)
      const { arn, role } = lister.identity.principal
      const names =
        query.bucket === undefined
          ? [
              ...(await directory.inquire((client) =>
                selectBucketsNaming(client, signedIn!.caller.tenantId, [arn, role ?? arn], MOST_BUCKETS),
              )),
              ...lister.mentions.buckets,
            ]
          : [query.bucket]
      const found: { bucket: string; prefix: string }[] = []
      const slices = new TimeSlices()
      for (const name of [...new Set(names)].filter(hasBucketNameForm).slice(0, MOST_BUCKETS).sort()) {
        const bucket = await directory.bucket(name)
        if (bucket === null) continue
        const { policy, publicAccessBlock } = bucket.configuration
        const ownAccountOnly = policy?.isPublic === true && publicAccessBlock?.restrictPublicBuckets === true
        const owner = accountOf(bucket.tenantId)
        const prefixes = await listablePrefixes(lister, { name, owner, policy, ownAccountOnly }, slices)
        found.push(...prefixes.map((prefix) => ({ bucket: name, prefix })))
      }
      return found
    },
  }),
  GetS3Address: route({
    at: 'GET /session/s3-address',
    summary: 'The endpoint and the region that S3 clients need for this region',
    access: 'people who are signed in',
    result: s3Address,
    async run(call) {
      const [{ region }, regions] = await Promise.all([call.cluster.status(), call.directory.inquire(listRegions)])
      const endpoint = regions.find(({ name }) => name === region)?.endpoint || call.s3Endpoint()
      return { endpoint, region: regionForClients(region) }
    },
  }),
}

function listerOf({ caller, permissions: { userName, userId, address, arn } }: SignedIn): Lister {
  const values = new Map([
    ['aws:username', userName],
    ['aws:userid', userId],
    ['aws:sourceip', address],
    ['aws:principalarn', arn],
    ['aws:principalaccount', accountOf(caller.tenantId)],
  ])
  return {
    identity: identityOf(caller),
    mentions: mentionsOf(policiesOf(caller)),
    values(key) {
      const value = values.get(key)
      return value === undefined ? undefined : [value]
    },
  }
}

function policiesOf(caller: Caller): string[] {
  const { policies = [], keyPolicy } = caller.base ?? caller
  return [...policies, ...(caller.sessionPolicies ?? []), ...(keyPolicy === undefined ? [] : [keyPolicy])]
}
