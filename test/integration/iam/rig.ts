/** A gateway over a real global database. Objects are in memory. */
import { HeadBucketCommand, type S3Client, type S3ServiceException } from '@aws-sdk/client-s3'
import { createTenant } from '../../../src/main/admin/tenants.ts'
import { createApp } from '../../../src/main/admin/apps.ts'
import type { CachedDirectory } from '../../../src/main/directory/cached-directory.ts'
import { iamClient, type IamClient, type IamCredentials } from '../../support/iam-client.ts'
import { directoryRig, keyring, type DirectoryRig } from '../directory/rig.ts'
import { startHarness, type Harness } from '../gateway/harness.ts'

export const BUCKET = 'asked-about'

export interface IamRig {
  rig: DirectoryRig
  harness: Harness
  directory: CachedDirectory
  /** The root of the first account. */
  root: IamClient
  as(credentials: IamCredentials | null): IamClient
  s3(credentials: IamCredentials): S3Client
  /** A new user with a key, and perhaps a policy that allows these actions on everything. */
  user(name: string, ...actions: string[]): Promise<IamCredentials>
  /** The root of another account. */
  otherAccount(name: string): Promise<IamCredentials>
  stop(): Promise<void>
}

export const allow = (Action: string | string[], Resource: string | string[] = '*', more: object = {}): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action, Resource, ...more }] })

export async function iamRig({
  oidcIssuers = [],
  ...options
}: Parameters<typeof startHarness>[0] & { oidcIssuers?: string[] } = {}): Promise<IamRig> {
  const cleanup: (() => unknown)[] = []
  const rig = await directoryRig({ after: (work) => cleanup.push(work) })
  const directory = await rig.open({ usesEveryMs: 50, oidcIssuers })
  const harness = await startHarness({ directory, ...options })
  await directory.createBucket({ name: BUCKET, tenantId: rig.tenant, region: 'local' })
  const as = (credentials: IamCredentials | null): IamClient => iamClient(harness.endpoint, credentials)
  const root = as({ accessKeyId: rig.first.accessKey, secretAccessKey: rig.first.secretKey })
  return {
    rig,
    harness,
    directory,
    root,
    as,
    s3: (credentials) => harness.client({ credentials }),
    async user(name, ...actions) {
      await root('CreateUser', { UserName: name })
      if (actions.length > 0)
        await root('PutUserPolicy', { UserName: name, PolicyName: 'own', PolicyDocument: allow(actions) })
      const made = await root('CreateAccessKey', { UserName: name })
      return { accessKeyId: made.text('AccessKeyId'), secretAccessKey: made.text('SecretAccessKey') }
    },
    async otherAccount(name) {
      const { accessKey, secretKey } = await rig.admin(async (client) =>
        createApp(client, keyring, { tenantId: (await createTenant(client, name)).id, name: 'owner', root: true }),
      )
      return { accessKeyId: accessKey, secretAccessKey: secretKey }
    },
    async stop() {
      await harness.stop()
      for (let work = cleanup.pop(); work; work = cleanup.pop()) await work()
    },
  }
}

/** 200: they may s3:ListBucket. 403: they may not, or S3 does not know them. */
export const statusOf = (s3: S3Client): Promise<number | undefined> =>
  s3.send(new HeadBucketCommand({ Bucket: BUCKET })).then(
    ({ $metadata }) => $metadata.httpStatusCode,
    (error: S3ServiceException) => error.$metadata.httpStatusCode,
  )
