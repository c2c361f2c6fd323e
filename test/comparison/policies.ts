/** Tries generated policies of a user and of a bucket with the same requests on both servers. */
import assert from 'node:assert/strict'
import fc from 'fast-check'
import { MC, Program } from '../support/minio-clients.ts'
import { signedRequest } from '../support/raw-http.ts'
import { mcEnvironment, type Pair, type Server } from './pair.ts'
import { BUCKET, nameOf, prepare, REQUESTS, type Request, send, USER } from './requests.ts'

const ACTIONS = `* Get* Put* List* Delete* *Object GetObject PutObject DeleteObject GetObjectVersion DeleteObjectVersion
  GetObjectTagging PutObjectTagging DeleteObjectTagging GetObjectVersionTagging GetObjectRetention PutObjectRetention
  GetObjectLegalHold PutObjectLegalHold GetObjectAttributes ListMultipartUploadParts ListBucket ListBucketVersions
  ListBucketMultipartUploads ListAllMyBuckets GetBucketLocation GetBucketPolicy CreateBucket DeleteBucket GetBucketTagging
  PutBucketTagging GetBucketVersioning PutBucketVersioning GetLifecycleConfiguration PutLifecycleConfiguration
  GetEncryptionConfiguration PutEncryptionConfiguration GetBucketObjectLockConfiguration GetBucketNotification`
  .split(/\s+/)
  .map((name) => `s3:${name}`)
const COMMON_ACTIONS = ['s3:*', 's3:GetObject', 's3:PutObject', 's3:DeleteObject', 's3:ListBucket']
const OF_BUCKET = ['', '/*', '/dir/*', '/dir*', '/?.txt', '/*.txt', '/${aws:username}/*', '/DIR/*'].map(
  (rest) => BUCKET + rest,
)
const CONDITIONS = [
  { StringLike: { 's3:prefix': ['dir/*'] } },
  { StringNotLike: { 's3:prefix': ['${aws:username}/*'] } },
  { StringEquals: { 's3:prefix': [''] } },
  { StringEquals: { 's3:delimiter': ['/'] } },
  { NumericLessThan: { 's3:max-keys': '10' } },
  { IpAddress: { 'aws:SourceIp': ['127.0.0.0/8'] } },
  { NotIpAddress: { 'aws:SourceIp': ['127.0.0.0/8'] } },
  { Bool: { 'aws:SecureTransport': 'false' } },
  { Null: { 's3:x-amz-server-side-encryption': 'true' } },
  { StringNotEquals: { 's3:x-amz-server-side-encryption': ['AES256'] } },
  { StringEquals: { 's3:ExistingObjectTag/team': ['red'] } },
  { StringEquals: { 's3:RequestObjectTag/team': ['red'] } },
  { 'ForAllValues:StringEquals': { 's3:RequestObjectTagKeys': ['owner'] } },
  { StringLike: { 'aws:Referer': ['https://example.org/*'] } },
  { StringEqualsIgnoreCase: { 'aws:UserAgent': ['COMPARISON'] } },
  { StringEquals: { 'aws:username': [USER] } },
  { DateGreaterThan: { 'aws:CurrentTime': '2020-01-01T00:00:00Z' } },
]

type Kind = 'user' | 'bucket'

function statementsOf(kind: Kind): fc.Arbitrary<object[]> {
  const some = (values: fc.Arbitrary<string>): fc.Arbitrary<string[]> =>
    fc.uniqueArray(values, { minLength: 1, maxLength: 3 })
  const oftenFirst = (first: string, second: string): fc.Arbitrary<string> =>
    fc.constantFrom(first, first, first, second)
  const resources = [...OF_BUCKET, BUCKET, `${BUCKET}/*`, ...(kind === 'user' ? ['*', 'jud*', 'other/*'] : [])]
  const statement = fc
    .tuple(
      oftenFirst('Allow', 'Deny'),
      oftenFirst('Action', 'NotAction'),
      some(fc.oneof(fc.constantFrom(...ACTIONS), fc.constantFrom(...COMMON_ACTIONS))),
      some(fc.constantFrom(...resources.map((name) => `arn:aws:s3:::${name}`))),
      fc.option(fc.constantFrom(...CONDITIONS), { freq: 2, nil: undefined }),
    )
    .map(([Effect, field, actions, Resource, Condition]) => ({
      Effect,
      ...(kind === 'bucket' && { Principal: '*' }),
      [field]: actions,
      Resource,
      Condition,
    }))
  // In Anvil, a bucket's Deny also holds for the root, who must be able to replace the policy.
  const locksRootOut = (one: { Effect: string; Resource: string[] }): boolean =>
    kind === 'bucket' &&
    one.Effect === 'Deny' &&
    one.Resource.includes(`arn:aws:s3:::${BUCKET}`) &&
    /NotAction|s3:\w*\*"/.test(JSON.stringify(one))
  return fc.array(
    statement.filter((one) => !locksRootOut(one)),
    { minLength: 1, maxLength: 4 },
  )
}

/** Sets a policy, and tells for each request whether it is allowed. Returns null if the server refuses the policy. */
type Judge = (kind: Kind, statements: object[], requests: Request[]) => Promise<boolean[] | null>

async function judgeOf(server: Server): Promise<Judge> {
  const isAllowed = await prepare(server)
  const user = { accessKeyId: USER, secretAccessKey: `secret-of-${USER}` }
  const set = async (kind: Kind, Statement: object[]): Promise<boolean> => {
    const body = JSON.stringify({ Version: '2012-10-17', Statement })
    const admin = { method: 'PUT', path: '/minio/admin/v3/add-canned-policy', query: { name: USER }, region: '' }
    const { status } = await (kind === 'user'
      ? signedRequest(server.port, server.credentials, { ...admin, body: Buffer.from(body) })
      : send(server, server.credentials, { line: `PUT /${BUCKET}?policy`, body }))
    return status < 300
  }
  assert.ok(await set('user', [{ Effect: 'Allow', Action: ['s3:*'], Resource: ['arn:aws:s3:::*'] }]))
  for (const command of [`user add s ${USER} ${user.secretAccessKey}`, `policy attach s ${USER} --user ${USER}`]) {
    const mc = new Program(MC, ['admin', ...command.split(' ')], mcEnvironment(server))
    assert.equal(await mc.exit, 0, mc.printed)
  }
  return async (kind, statements, requests) => {
    if (!(await set(kind, statements))) return null
    const verdicts: boolean[] = []
    for (const request of requests) verdicts.push(await isAllowed(kind === 'user' ? user : null, request))
    if (kind === 'bucket')
      assert.equal((await send(server, server.credentials, { line: `DELETE /${BUCKET}?policy` })).status, 204)
    return verdicts
  }
}

export interface PolicyComparison {
  /** Such as `user policy, GET /judged?acl: allowed ≠ denied […]`, with the statements that cause the difference. */
  differences: string[]
  /** How many requests were compared, and how many of them both servers allow. */
  compared: number
  allowed: number
}

/** @param count how many policies of each kind are generated */
export async function comparePolicies(pair: Pair, seed: number, count: number): Promise<PolicyComparison> {
  const judges = await pair.both(judgeOf)
  const judge = (...args: Parameters<Judge>): Promise<(boolean[] | null)[]> =>
    Promise.all(judges.map((one) => one(...args)))
  /** Drops statements as long as MinIO's and Anvil's verdicts stay as they are. */
  const shrink = async (kind: Kind, statements: object[], request: Request, theirs: boolean): Promise<object[]> => {
    for (const dropped of statements.length > 1 ? statements : []) {
      const fewer = statements.filter((one) => one !== dropped)
      const [minio, anvil] = await judge(kind, fewer, [request])
      if (minio?.[0] === theirs && anvil?.[0] === !theirs) return shrink(kind, fewer, request, theirs)
    }
    return statements
  }
  const result: PolicyComparison = { differences: [], compared: 0, allowed: 0 }
  for (const kind of ['user', 'bucket'] as const) {
    for (const statements of fc.sample(statementsOf(kind), { seed, numRuns: count, unbiased: true })) {
      const [theirs, ours] = await judge(kind, statements, REQUESTS)
      // MinIO refuses many conditions that do not fit an action. Then there is nothing to compare.
      if (!theirs) continue
      if (!ours) result.differences.push(`${kind} policy: accepted ≠ refused ${JSON.stringify(statements)}`)
      for (const [i, request] of ours ? REQUESTS.entries() : []) {
        result.compared++
        if (theirs[i] && ours![i]) result.allowed++
        if (theirs[i] === ours![i]) continue
        // Without the braces of the variable, a pattern can find the end of a statement.
        const cause = JSON.stringify(await shrink(kind, statements, request, theirs[i]!)).replaceAll(
          '${aws:username}',
          '$username',
        )
        const verdicts = theirs[i] ? 'allowed ≠ denied' : 'denied ≠ allowed'
        result.differences.push(`${kind} policy, ${nameOf(request)}: ${verdicts} ${cause}`)
      }
    }
  }
  return result
}
