/** What programs that were written for MinIO rely on. The same calls go to a real MinIO and to Anvil. */
// @set safety
import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { AssumeRoleCommand, GetCallerIdentityCommand, STSClient } from '@aws-sdk/client-sts'
import { CreateAccessKeyCommand, IAMClient } from '@aws-sdk/client-iam'
import * as s3 from '@aws-sdk/client-s3'
import { type Pair, startPair, withoutMinio } from '../../comparison/pair.ts'
import { SDKS } from '../../comparison/sdks.ts'
import { MC, Program } from '../../support/minio-clients.ts'
import type { NodeProcess } from '../../support/node-process.ts'
import { signedRequest } from '../../support/raw-http.ts'
import { presign } from '../../support/sigv4.ts'
import { until } from '../../support/until.ts'

const JAR = SDKS.java.needs
const skip = withoutMinio || (!existsSync(JAR) && 'minio-java is not installed: npm run test:install')

describe('as in MinIO', { skip, timeout: 180_000 }, () => {
  let node: NodeProcess
  let pair: Pair

  before(async () => {
    pair = await startPair({ ANVIL_CORS_ORIGINS: 'https://*.example.org', ANVIL_LIFECYCLE_DAY_SECS: '1' })
    node = pair.node
  })
  after(() => pair?.[Symbol.asyncDispose]())

  /** Returns what Anvil has answered, which must be what MinIO has answered. */
  async function same<T>(calls: (endpoint: string) => Promise<T>): Promise<T> {
    const [theirs, ours] = await pair.both(({ endpoint }) => calls(endpoint))
    assert.deepEqual(ours, theirs)
    return ours
  }

  async function printed(command: string, args: string[], env = {}): Promise<string> {
    const program = new Program(command, args, { HOME: node.dir, ...env })
    assert.equal(await program.exit, 0, program.printed)
    return program.printed
  }

  function mc(endpoint: string, command: string): Promise<string> {
    const { accessKeyId, secretAccessKey } = node.credentials
    const MC_HOST_s = endpoint.replace('//', `//${accessKeyId}:${secretAccessKey}@`)
    const MC_CONFIG_DIR = join(node.dir, `mc-${new URL(endpoint).port}`)
    return printed(MC, ['--json', ...command.split(' ')], { MC_HOST_s, MC_CONFIG_DIR })
  }

  test('minio-java uploads in parts, composes, assumes a made-up role and reads the encryption', async () => {
    const { accessKeyId, secretAccessKey } = node.credentials
    const source = join(import.meta.dirname, 'MinioHabits.java')
    const lines = await same((endpoint) =>
      printed('java', ['-cp', JAR, source, endpoint, accessKeyId, secretAccessKey]),
    )
    assert.match(lines, /^parts "\w{32}-3"\ncompose "\w{32}-2"\n[^]*session 5 AccessDenied\nencryption AES256\n$/)
  })

  test('a page of an allowed site may upload to a bucket without CORS rules', async () => {
    const allowed = async (url: string, origin: string) => {
      const headers = { origin, 'access-control-request-method': 'PUT', 'access-control-request-headers': 'x-amz-acl' }
      const preflight = await fetch(url, { method: 'OPTIONS', headers })
      const response = await fetch(url, { headers: { origin } })
      const ofPreflight = ['origin', 'headers', 'credentials'].map((name) =>
        preflight.headers.get(`access-control-allow-${name}`),
      )
      return [...ofPreflight, response.headers.get('access-control-allow-origin')]
    }
    const [site, nothing] = ['https://app.example.org', [null, null, null, null]]
    await same((endpoint) => mc(endpoint, 'mb s/pages'))
    assert.deepEqual(await same((endpoint) => allowed(`${endpoint}/pages/a`, site)), [site, 'x-amz-acl', 'true', site])
    assert.deepEqual(await same((endpoint) => allowed(`${endpoint}/pages/a`, 'https://example.com')), nothing)

    for (const path of ['', 'api/session', 'api/s3/pages/a', 'pages/a'])
      assert.deepEqual(await allowed(`http://127.0.0.1:${node.consolePort}/${path}`, site), nothing, path)
    const CORSConfiguration = { CORSRules: [{ AllowedOrigins: ['https://other.org'], AllowedMethods: ['PUT'] }] }
    await node.s3().send(new s3.PutBucketCorsCommand({ Bucket: 'pages', CORSConfiguration }))
    await until('the rules hold', async () => (await allowed(`${node.endpoint}/pages/a`, site))[0] === null)
  })

  test('a rule with only a number of versions keeps that many', async () => {
    const rule = await same(async (endpoint) => {
      await mc(endpoint, 'mb --with-versioning s/kept')
      await mc(endpoint, 'ilm rule add --noncurrent-expire-newer 2 s/kept')
      return JSON.parse(await mc(endpoint, 'ilm rule ls s/kept')).config.Rules[0].NoncurrentVersionExpiration
    })
    assert.deepEqual(rule, { NewerNoncurrentVersions: 2 })
    const client = node.s3()
    const { Rules } = await client.send(new s3.GetBucketLifecycleConfigurationCommand({ Bucket: 'kept' }))
    await client.send(
      new s3.PutBucketLifecycleConfigurationCommand({ Bucket: 'kept', LifecycleConfiguration: { Rules } }),
    )
    for (const Body of '12345') await client.send(new s3.PutObjectCommand({ Bucket: 'kept', Key: 'a', Body }))
    const versions = async () => (await client.send(new s3.ListObjectVersionsCommand({ Bucket: 'kept' }))).Versions!
    await until('three versions stay', async () => (await versions()).length === 3)
  })

  test('versions that were written within a second are told apart by their times', async () => {
    const [Bucket, bodies] = ['quick', Array.from({ length: 13 }, (_, at) => `version ${at}`)]
    const outcome = await same(async (endpoint) => {
      const client = node.s3({ endpoint })
      await mc(endpoint, `mb --with-versioning s/${Bucket}`)
      const after: Date[] = []
      for (const Body of bodies) {
        await client.send(new s3.PutObjectCommand({ Bucket, Key: 'a', Body }))
        await sleep(2)
        after.push(new Date())
        await sleep(2)
      }
      const folder = join(node.dir, `versions-${new URL(endpoint).port}`)
      await printed('rclone', ['copy', '--s3-versions', `:s3:${Bucket}`, folder], {
        RCLONE_S3_PROVIDER: 'Minio',
        RCLONE_S3_ENDPOINT: endpoint,
        RCLONE_S3_ACCESS_KEY_ID: node.credentials.accessKeyId,
        RCLONE_S3_SECRET_ACCESS_KEY: node.credentials.secretAccessKey,
      })
      const copied = readdirSync(folder).map((name) => readFileSync(join(folder, name), 'utf8'))
      return [copied.toSorted(), await mc(endpoint, `cat --rewind ${after[4]!.toISOString()} s/${Bucket}/a`)]
    })
    assert.deepEqual(outcome, [bodies.toSorted(), 'version 4'])
  })

  test('a bucket with a default retention takes a presigned PUT without a digest, and locks it', async () => {
    const outcome = await same(async (endpoint) => {
      await mc(endpoint, 'mb --with-lock s/retained')
      await mc(endpoint, 'retention set --default GOVERNANCE 1d s/retained')
      const { credentials } = node
      const path = presign(
        { method: 'PUT', path: '/retained/a', headers: { host: new URL(endpoint).host }, credentials },
        60,
      )
      const { status } = await fetch(endpoint + path, { method: 'PUT', body: 'a' })
      if (status !== 200) return [status]
      const head = await node.s3({ endpoint }).send(new s3.HeadObjectCommand({ Bucket: 'retained', Key: 'a' }))
      return [status, head.ObjectLockMode]
    })
    assert.deepEqual(outcome, [200, 'GOVERNANCE'])
  })

  test('a policy reads back as it was sent', async () => {
    const on = (Effect: string, name: string) => ({ Effect, Action: ['s3:*'], Resource: [`arn:aws:s3:::${name}/*`] })
    const sent = { Version: '2012-10-17', Statement: [on('Allow', 'mine'), on('Deny', 'yours')] }
    writeFileSync(join(node.dir, 'policy.json'), JSON.stringify(sent))
    const read = await same(async (endpoint) => {
      await mc(endpoint, `admin policy create s mine ${join(node.dir, 'policy.json')}`)
      return JSON.parse(await mc(endpoint, 'admin policy info s mine')).policyInfo.Policy
    })
    assert.deepEqual(read, sent)
  })

  test('a policy with admin actions or NotResource reads back as it was sent', async () => {
    const Statement = [
      { Effect: 'Allow', Action: ['admin:*'] },
      { Effect: 'Deny', Action: ['admin:DeleteUser'] },
      { Sid: 'Others', Effect: 'Allow', Action: ['s3:*'], NotResource: ['arn:aws:s3:::yours/*'] },
    ]
    const [sent, file] = [{ Version: '2012-10-17', Statement }, join(node.dir, 'changed.json')]
    writeFileSync(file, JSON.stringify(sent))
    await mc(node.endpoint, `admin policy create s changed ${file}`)
    assert.deepEqual(JSON.parse(await mc(node.endpoint, 'admin policy info s changed')).policyInfo.Policy, sent)
    await mc(
      node.endpoint,
      `admin user svcacct add s ${node.credentials.accessKeyId} --access-key job --policy ${file}`,
    )
    assert.deepEqual(JSON.parse(await mc(node.endpoint, 'admin user svcacct info s job')).policy, sent)
  })

  test("a session policy on a bucket's objects also covers its listing", async () => {
    const on = (Effect: string, name: string) => ({ Effect, Action: ['s3:*'], Resource: [`arn:aws:s3:::${name}`] })
    const lists = async (endpoint: string, ...Statement: object[]) => {
      const sts = new STSClient({ endpoint, region: 'us-east-1', credentials: node.credentials })
      const Policy = JSON.stringify({ Version: '2012-10-17', Statement })
      const asked = new AssumeRoleCommand({ RoleArn: 'arn:xxx:xxx:xxx:xxxx', RoleSessionName: 'any', Policy })
      const { AccessKeyId, SecretAccessKey, SessionToken } = (await sts.send(asked)).Credentials!
      const credentials = { accessKeyId: AccessKeyId!, secretAccessKey: SecretAccessKey!, sessionToken: SessionToken! }
      const listing = node.s3({ endpoint, credentials }).send(new s3.ListObjectsV2Command({ Bucket: 'listed' }))
      return listing.then(
        () => 'allowed',
        ({ name }: Error) => name,
      )
    }
    const outcomes = await same(async (endpoint) => {
      await mc(endpoint, 'mb s/listed')
      return [
        await lists(endpoint, on('Allow', 'listed/*')),
        await lists(endpoint, on('Allow', '*'), on('Deny', 'listed/*')),
      ]
    })
    assert.deepEqual(outcomes, ['allowed', 'AccessDenied'])
  })

  test('a forced deletion of a folder is refused, not claimed', async () => {
    await mc(node.endpoint, 'mb s/forced')
    await node.s3().send(new s3.PutObjectCommand({ Bucket: 'forced', Key: 'user7/a', Body: 'a' }))
    await assert.rejects(mc(node.endpoint, 'rm --purge --force s/forced/user7/'), /x-minio-force-delete/)
  })

  test("requests for MinIO's extensions are not taken for CreateBucket or DeleteBucket", async () => {
    await mc(node.endpoint, 'mb s/empty')
    const statusOf = async (method: string, path: string, query = {}) =>
      (await signedRequest(node.port, node.credentials, { method, path, query })).status
    assert.equal(await statusOf('DELETE', '/empty', { 'minio-inventory': '', id: 'list' }), 501)
    assert.equal(await statusOf('PUT', '/unmade', { qos: '' }), 501)
    assert.deepEqual([await statusOf('HEAD', '/empty'), await statusOf('HEAD', '/unmade')], [200, 404])
  })

  test('a session without a role cannot use IAM or renew itself, and a missing role is no made-up one', async () => {
    const options = { endpoint: node.endpoint, region: 'us-east-1', credentials: node.credentials }
    const Policy = JSON.stringify({ Version: '2012-10-17', Statement: { Effect: 'Allow', Action: '*', Resource: '*' } })
    const assume = (RoleArn: string, credentials = node.credentials) =>
      new STSClient({ ...options, credentials }).send(
        new AssumeRoleCommand({ RoleArn, RoleSessionName: 'any', Policy }),
      )
    const { AccessKeyId, SecretAccessKey, SessionToken } = (await assume('arn:xxx:xxx:xxx:xxxx')).Credentials!
    const credentials = { accessKeyId: AccessKeyId!, secretAccessKey: SecretAccessKey!, sessionToken: SessionToken! }
    await node.s3({ credentials }).send(new s3.ListBucketsCommand({}))
    const denied = { name: 'AccessDenied' }
    await assert.rejects(new IAMClient({ ...options, credentials }).send(new CreateAccessKeyCommand({})), denied)
    await assert.rejects(assume('arn:xxx:xxx:xxx:xxxx', credentials), denied)
    const { Account } = await new STSClient(options).send(new GetCallerIdentityCommand({}))
    await assert.rejects(assume(`arn:aws:iam::${Account}:role/deleted`), denied)
  })
})
