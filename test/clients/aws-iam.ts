/** The AWS command line: `aws iam` and `aws sts`. */
import { assertEqual, type Context, type Scenario } from './context.ts'

export const awsIam: Scenario[] = [
  { name: 'iam users, keys and policies', run: users },
  { name: 'sts assume-role', run: roles },
]

type Json = Record<string, Record<string, string>>

async function aws(context: Context, args: string[], env: Record<string, string> = {}): Promise<Json> {
  const text = await context.run(context.program('aws'), args, env)
  return text.trim() === '' ? {} : (JSON.parse(text) as Json)
}

const allowing = (Action: string, Resource: string): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action, Resource }] })

const refused = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'allowed',
    (error: Error) => /\((\w+)\)/.exec(error.message)?.[1] ?? error.message,
  )

async function users(context: Context): Promise<void> {
  const name = context.bucket
  const user = ['--user-name', name]
  await context.run(context.program('aws'), ['s3', 'mb', `s3://${name}`])
  await aws(context, ['iam', 'create-user', ...user])
  const { AccessKey: key } = await aws(context, ['iam', 'create-access-key', ...user])
  const env = { AWS_ACCESS_KEY_ID: key!['AccessKeyId']!, AWS_SECRET_ACCESS_KEY: key!['SecretAccessKey']! }
  const identity = (await aws(context, ['sts', 'get-caller-identity'], env)) as unknown as Record<string, string>
  assertEqual(identity['Arn']!.replace(/^.*:/, ''), `user/${name}`, 'the caller')
  const list = ['s3api', 'list-objects-v2', '--bucket', name]
  assertEqual(await refused(aws(context, list, env)), 'AccessDenied', 'a user without policies')
  await aws(context, [
    'iam',
    'put-user-policy',
    ...user,
    '--policy-name',
    'list',
    '--policy-document',
    allowing('s3:ListBucket', `arn:aws:s3:::${name}`),
  ])
  await aws(context, list, env)
  assertEqual(await refused(aws(context, ['iam', 'list-users'], env)), 'AccessDenied', 'a user without iam:ListUsers')
  await aws(context, ['iam', 'delete-user-policy', ...user, '--policy-name', 'list'])
  await aws(context, ['iam', 'delete-access-key', ...user, '--access-key-id', env.AWS_ACCESS_KEY_ID])
  await aws(context, ['iam', 'delete-user', ...user])
}

async function roles(context: Context): Promise<void> {
  const name = context.bucket
  await context.run(context.program('aws'), ['s3', 'mb', `s3://${name}`])
  const { Arn: caller } = (await aws(context, ['sts', 'get-caller-identity'])) as unknown as Record<string, string>
  const trust = JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Principal: { AWS: caller }, Action: 'sts:AssumeRole' }],
  })
  const { Role: role } = await aws(context, [
    'iam',
    'create-role',
    '--role-name',
    name,
    '--assume-role-policy-document',
    trust,
  ])
  const policy = ['--role-name', name, '--policy-arn', 'arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess']
  await aws(context, ['iam', 'attach-role-policy', ...policy])
  const { Credentials: made } = await aws(context, [
    'sts',
    'assume-role',
    '--role-arn',
    role!['Arn']!,
    '--role-session-name',
    'test',
  ])
  const env = {
    AWS_ACCESS_KEY_ID: made!['AccessKeyId']!,
    AWS_SECRET_ACCESS_KEY: made!['SecretAccessKey']!,
    AWS_SESSION_TOKEN: made!['SessionToken']!,
  }
  await aws(context, ['s3api', 'list-objects-v2', '--bucket', name], env)
  assertEqual(
    await refused(aws(context, ['s3api', 'delete-bucket', '--bucket', name], env)),
    'AccessDenied',
    'what the role may not do',
  )
  await aws(context, ['iam', 'detach-role-policy', ...policy])
  await aws(context, ['iam', 'delete-role', '--role-name', name])
}
