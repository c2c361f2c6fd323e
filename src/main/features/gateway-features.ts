/** The one list of what the features add to the gateway: S3 operations, websites, the hub, access logs and more. */
import { MAX_ACCESS_LOG_BYTES } from '../../shared/limits.ts'
import type { GatewayFeatures } from '../gateway/features.ts'
import { coreOperations } from '../gateway/operations/index.ts'
import type { Operation } from '../gateway/operations/operation.ts'
import { type AccessLogOptions, BufferedAccessLog } from './access-logs/access-log.ts'
import {
  deleteBucketInventory,
  getBucketInventory,
  listBucketInventories,
  putBucketInventory,
} from './inventories/operations.ts'
import { putObjectExtract } from './archives/operation.ts'
import { Listeners } from './listening/listeners.ts'
import { listeningOperations } from './listening/operations.ts'
import { deleteBucketLifecycle, getBucketLifecycle, putBucketLifecycle } from './lifecycle/operations.ts'
import { minioAdmin } from './minio-admin/index.ts'
import type { RegionFigures } from './minio-admin/call.ts'
import { replicaOperations } from './minio-replicas/operations.ts'
import { createHub } from './models/hub.ts'
import { getBucketLogging, putBucketLogging } from './access-logs/operations.ts'
import { getBucketNotification, putBucketNotification } from './notifications/operations.ts'
import { deleteBucketReplication, getBucketReplication, putBucketReplication } from './replication/operations.ts'
import { deleteBucketWebsite, getBucketWebsite, putBucketWebsite } from './websites/operations.ts'
import { errorPage, visitWebsite } from './websites/visit.ts'

const featureOperations: readonly Operation[] = [
  getBucketWebsite,
  putBucketWebsite,
  deleteBucketWebsite,
  getBucketLogging,
  putBucketLogging,
  getBucketNotification,
  putBucketNotification,
  getBucketLifecycle,
  putBucketLifecycle,
  deleteBucketLifecycle,
  getBucketInventory,
  putBucketInventory,
  listBucketInventories,
  deleteBucketInventory,
  getBucketReplication,
  putBucketReplication,
  deleteBucketReplication,
]

/** All operations of AWS's S3 that a node serves. The generated reference in docs/ and the tests use this list. */
export const operations: readonly Operation[] = [...coreOperations, ...featureOperations]

export interface FeatureOptions {
  /** How often access logs are written, and how much of them may wait in memory. @default every five minutes */
  accessLog?: Pick<AccessLogOptions, 'intervalMs' | 'maxBytes'>
  /** Called with the number of lines of access logs that were delivered or dropped. */
  onLogLines?: AccessLogOptions['onLines']
  /** The figures for `mc admin info` and `mc stat`. @default these commands get status 501 */
  figures?: RegionFigures
}

const ACCESS_LOG_MS = 300_000

export function gatewayFeatures({
  accessLog = { intervalMs: ACCESS_LOG_MS, maxBytes: MAX_ACCESS_LOG_BYTES },
  onLogLines = () => {},
  figures,
}: FeatureOptions = {}): GatewayFeatures {
  const listeners = new Listeners()
  return {
    operations: [...featureOperations, putObjectExtract, ...replicaOperations, ...listeningOperations(listeners)],
    drain: () => listeners.close(),
    websites: { visit: visitWebsite, errorPage },
    hub: createHub(),
    minioAdmin: minioAdmin(figures ?? null, listeners),
    openAccessLog: (components) => new BufferedAccessLog({ ...accessLog, ...components, onLines: onLogLines }),
  }
}
