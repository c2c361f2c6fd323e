/** What operators do to connect a bucket of a node with another store, and what they wait for. */
import { CreateBucketCommand, PutBucketReplicationCommand, PutBucketVersioningCommand } from '@aws-sdk/client-s3'
import { runNow } from '../status.ts'
import type { NodeProcess } from '../node-process.ts'
import type { Credentials } from '../sigv4.ts'
import { until } from '../until.ts'
import type { OddStore } from './odd-store.ts'

export interface OtherStore {
  endpoint: string
  /** @default any */
  credentials?: Credentials
}

export const keysOf = ({ credentials }: OtherStore): string[] => [
  '--access-key',
  credentials?.accessKeyId ?? 'any',
  '--secret-key',
  credentials?.secretAccessKey ?? 'any',
]

export const beginImport = (node: NodeProcess, bucket: string, from: OtherStore, ...more: string[]): Promise<string> =>
  node.admin('bucket', 'import', bucket, '--from', from.endpoint, ...keysOf(from), '--no-wait', ...more)

/** The import cannot read the list of all keys until the returned function is called. */
export function holdList(old: OddStore): () => void {
  const { promise, resolve } = Promise.withResolvers<undefined>()
  old.intercept = ({ key, query }) =>
    key === '' && query.get('max-keys') === '1000' && !query.get('prefix') ? promise : undefined
  return () => resolve(undefined)
}

/** Keeps background work awake until `condition` holds. */
export const untilAwake = (node: NodeProcess, what: string, condition: () => unknown): Promise<unknown> =>
  until(what, async () => (await runNow(node), condition()), {
    timeoutMs: 90_000,
    everyMs: 200,
    detail: () => node.logTail(),
  })

export async function importOf(
  node: NodeProcess,
  bucket: string,
): Promise<{ phase: string; from: string; report: { now: string } } | undefined> {
  return (
    JSON.parse(await node.admin('bucket', 'imports', '--json')) as {
      bucket: string
      phase: string
      from: string
      report: { now: string }
    }[]
  ).find((one) => one.bucket === bucket)
}

export const untilImported = (node: NodeProcess, bucket: string): Promise<unknown> =>
  untilAwake(node, `the import of ${bucket} has ended`, async () => (await importOf(node, bucket))?.from === '')

/** Waits until only so many changes of the bucket are left in the queue of its destination. */
export const untilSent = (node: NodeProcess, bucket: string, left = 0): Promise<unknown> =>
  untilAwake(
    node,
    `${left} changes of ${bucket} wait`,
    async () =>
      (JSON.parse(await node.admin('bucket', 'replication', '--json')) as { bucket: string; waiting: number }[]).find(
        (one) => one.bucket === bucket,
      )?.waiting === left,
  )

export async function createVersioned(node: NodeProcess, Bucket: string): Promise<void> {
  await node.s3().send(new CreateBucketCommand({ Bucket }))
  await node.s3().send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }))
}

/** Replicates everything, also delete markers, to the bucket of the same name. */
export async function replicateAll(
  node: NodeProcess,
  Bucket: string,
  to: OtherStore,
  ...more: string[]
): Promise<void> {
  await node.admin('bucket', 'add-destination', Bucket, '--to', to.endpoint, ...keysOf(to), ...more)
  const command = new PutBucketReplicationCommand({
    Bucket,
    ReplicationConfiguration: {
      Role: '',
      Rules: [
        {
          Priority: 1,
          Filter: { Prefix: '' },
          Status: 'Enabled',
          DeleteMarkerReplication: { Status: 'Enabled' },
          Destination: { Bucket: `arn:aws:s3:::${Bucket}` },
        },
      ],
    },
  })
  await until('the node knows the destination', () =>
    node
      .s3()
      .send(command)
      .then(
        () => true,
        (error: Error) => {
          if (error.message.includes('Destination bucket must exist')) return false
          throw error
        },
      ),
  )
}
