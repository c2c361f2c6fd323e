/** The ways to make one object from another. */
import { PutBucketLifecycleConfigurationCommand } from '@aws-sdk/client-s3'
import { tarOf } from '../../../support/archives.ts'
import { anvilSays, writeFolder } from '../../../support/hub-client.ts'
import type { NodeProcess } from '../../../support/node-process.ts'
import { runNow, whileAwake } from '../../../support/status.ts'
import { until } from '../../../support/until.ts'
import { replicate, rule } from '../../replication/replicated-buckets.ts'
import { bytesOf, checksumOf, type Folder, headersOf, pathOf, SAMPLE_NAMES, SAMPLES, send } from './samples.ts'

/** The class that an operator has defined. */
export const COLD = 'ONEZONE_IA'

export interface Scene {
  /** An empty folder in a new bucket. */
  from: Folder
  other: NodeProcess
  /** Makes one more bucket like that of `from`. */
  createBucket(node: NodeProcess, name: string): Promise<void>
  /** Writes the samples, and notes what they have. */
  write(folder: Folder): Promise<void>
}

export interface Way {
  /** Its column in the table. */
  name: string
  /** The word of the table that holds for this run. Unless it is `unversioned`, buckets have versions and Object Lock. */
  condition?: 'shared' | 'unversioned'
  /** Returns where the new objects are. */
  run(scene: Scene): Promise<Folder>
}

type Copy = (from: Folder, to: Folder) => Promise<unknown>

const within =
  (copy: Copy): Way['run'] =>
  async ({ from, write }) => {
    const to = { ...from, prefix: `new-${from.prefix}` }
    await write(from)
    await copy(from, to)
    return to
  }

const across =
  (copy: Copy): Way['run'] =>
  async ({ from, write, createBucket }) => {
    const to = { ...from, bucket: `new-${from.bucket}`, prefix: `new-${from.prefix}` }
    await createBucket(to.node, to.bucket)
    await write(from)
    await copy(from, to)
    return to
  }

const byRequest =
  (header: string, query: Record<string, string> = {}): Copy =>
  async (from, to) => {
    for (const sample of SAMPLE_NAMES)
      await send(to.node, {
        method: 'PUT',
        path: pathOf(to, sample),
        query,
        headers: { [header]: pathOf(from, sample) },
      })
  }

const byCommand =
  (command: string): Copy =>
  (from, to) =>
    anvilSays(to.node, [command, '-r', ...[from, to].map(({ bucket, prefix }) => `anvil://${bucket}/${prefix}`)])

const byArchive: Copy = (_from, { node, bucket, prefix }) => {
  const body = tarOf(
    SAMPLE_NAMES.map((text) => {
      const records = Object.entries(headersOf(text, true)).map(([name, value]) => [`minio.metadata.${name}`, value])
      return { name: prefix + text, text, ...SAMPLES[text], pax: Object.fromEntries(records) }
    }),
  )
  const headers = { 'x-amz-meta-snowball-auto-extract': 'true', ...checksumOf(body) }
  return send(node, { method: 'PUT', path: `/${bucket}/all.tar`, headers, body })
}

/** Waits until the node's background work has given the folder all samples. */
async function arrived(worker: NodeProcess, to: Folder, storageClass = '%'): Promise<Folder> {
  const there = `SELECT FROM objects WHERE starts_with(key, $1) AND coalesce(storage_class, '') LIKE $2`
  await until(
    `${to.bucket} has the objects`,
    async () => {
      await runNow(worker)
      return (await to.node.sql(there, [to.prefix, storageClass])).length === SAMPLE_NAMES.length
    },
    { timeoutMs: 60_000, everyMs: 500, detail: () => worker.logTail() },
  )
  return to
}

function importFrom(old: NodeProcess, { node, bucket }: Folder, ...more: string[]): Promise<string> {
  const { accessKeyId, secretAccessKey } = old.credentials
  const source = ['--from', old.endpoint, '--access-key', accessKeyId, '--secret-key', secretAccessKey]
  return whileAwake([node], node.admin('bucket', 'import', bucket, ...source, ...more))
}

const replication: Way['run'] = async ({ from, other, write, createBucket }) => {
  const { node, bucket } = from
  await createBucket(other, bucket)
  const withKms = rule(bucket, {
    ID: 'kms',
    Priority: 2,
    Filter: { Prefix: `${from.prefix}kms` },
    SourceSelectionCriteria: { SseKmsEncryptedObjects: { Status: 'Enabled' } },
    Destination: { Bucket: `arn:aws:s3:::${bucket}`, EncryptionConfiguration: { ReplicaKmsKeyID: 'aws/s3' } },
  })
  await replicate(node, bucket, other, rule(bucket), withKms)
  await write(from)
  return arrived(node, { ...from, node: other })
}

const writeBack: Way['run'] = async ({ from, other, write, createBucket }) => {
  await createBucket(other, from.bucket)
  await importFrom(other, from, '--write-back')
  await write(from)
  return arrived(from.node, { ...from, node: other })
}

const importing: Way['run'] = async ({ from: to, other, write, createBucket }) => {
  await createBucket(other, to.bucket)
  await write({ ...to, node: other })
  await importFrom(other, to)
  return to
}

const models: Way['run'] = async ({ from, write }) => {
  const { node, bucket } = from
  writeFolder(node, bucket, Object.fromEntries(SAMPLE_NAMES.map((sample) => [sample, bytesOf(sample)])))
  const push = async (name: string): Promise<Folder> => {
    const said = await anvilSays(node, ['models', 'push', bucket, `anvil://${bucket}`, '--name', name, '--json'])
    return { ...from, prefix: `models/${name}/${(JSON.parse(said) as { commit: string }).commit}/` }
  }
  await write(await push('org/first'))
  // This enters the samples into the manifest.
  await push('org/first')
  return push('org/second')
}

const transition: Way['run'] = async ({ from, write }) => {
  await write(from)
  const Transitions = [{ Date: new Date(0), StorageClass: COLD } as const]
  const LifecycleConfiguration = { Rules: [{ Status: 'Enabled', Filter: {}, Transitions } as const] }
  await from.node.s3().send(new PutBucketLifecycleConfigurationCommand({ Bucket: from.bucket, LifecycleConfiguration }))
  return arrived(from.node, from, COLD)
}

const copyObject = byRequest('x-amz-copy-source')

export const WAYS: readonly Way[] = [
  { name: 'CopyObject', condition: 'shared', run: within(copyObject) },
  { name: 'CopyObject', run: across(copyObject) },
  {
    name: 'RenameObject',
    condition: 'unversioned',
    run: within(byRequest('x-amz-rename-source', { renameObject: '' })),
  },
  { name: 'cp', condition: 'shared', run: within(byCommand('cp')) },
  { name: 'cp', run: across(byCommand('cp')) },
  { name: 'mv', condition: 'shared', run: within(byCommand('mv')) },
  { name: 'mv', run: across(byCommand('mv')) },
  { name: 'replication', run: replication },
  { name: 'write-back', run: writeBack },
  { name: 'write-back', condition: 'unversioned', run: writeBack },
  { name: 'import', run: importing },
  { name: 'import', condition: 'unversioned', run: importing },
  { name: 'archive', run: within(byArchive) },
  { name: 'models', condition: 'shared', run: models },
  { name: 'transition', run: transition },
]
