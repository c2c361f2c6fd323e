/** Settings for the limits of memory, connections and queues. */
import {
  DEFAULT_BUCKETS,
  DEFAULT_CLIENT_CONNECTIONS,
  DEFAULT_MIN_BODY_BYTES_PER_SEC,
  DEFAULT_OPEN_UPLOADS,
  MIB,
} from '../../../shared/limits.ts'
import type { PlatformFacts } from '../platform.ts'
import * as form from '../values.ts'
import type { ReadSetting } from '../setting.ts'

const MIN_MEMORY_BYTES = 64 * MIB

export function limitSettings(setting: ReadSetting, facts: PlatformFacts) {
  // S3 connections may use at most half of the open files. ../open-files.ts divides all of them.
  const mostConnections = Math.max(1, Math.floor(facts.openFiles / 2))
  return {
    /** How many files and sockets the process may have open. */
    openFiles: facts.openFiles,
    memoryLimitBytes: setting('ANVIL_MEMORY_LIMIT', {
      group: 'Limits',
      meaning:
        'Memory for uploads and downloads that are under way, such as `2GiB`. ' +
        'The process needs up to 320 MiB beside it, 450 MiB in a cluster. ' +
        'A value in `MiB` also gives JavaScript less memory: 384 MiB are then enough, and small requests are up to a tenth slower.',
      shown: 'a quarter of the memory',
      read: (text) => form.bytes(text, MIN_MEMORY_BYTES),
      unset: Math.max(MIN_MEMORY_BYTES, Math.floor(facts.memoryBytes / 4)),
    }),
    /** The limit of client connections, for all gateway threads together. */
    maxConnections: setting('ANVIL_MAX_CONNECTIONS', {
      group: 'Limits',
      meaning: 'Most connections of S3 clients ([limits](../operate/limits.md)).',
      shown: '10000, or half of the files that the process may open if that is less',
      read: (text) => form.integer(text, 1, mostConnections),
      unset: Math.min(DEFAULT_CLIENT_CONNECTIONS, mostConnections),
    }),
    maxBuckets: setting('ANVIL_MAX_BUCKETS', {
      group: 'Limits',
      shared: true,
      meaning: 'Most buckets of one tenant ([limits](../operate/limits.md)).',
      shown: String(DEFAULT_BUCKETS),
      read: (text) => form.integer(text, 1, 1_000_000_000),
      unset: DEFAULT_BUCKETS,
    }),
    maxOpenUploads: setting('ANVIL_MAX_OPEN_UPLOADS', {
      group: 'Limits',
      shared: true,
      meaning: 'Most unfinished multipart uploads in one bucket ([limits](../operate/limits.md)).',
      shown: String(DEFAULT_OPEN_UPLOADS),
      read: (text) => form.integer(text, 1, 1_000_000_000),
      unset: DEFAULT_OPEN_UPLOADS,
    }),
    minBodyBytesPerSec: setting('ANVIL_MIN_BODY_RATE', {
      group: 'Limits',
      meaning:
        'Least speed of an upload or download in bytes per second, on average over three minutes. With 0, ' +
        'one byte in three minutes is enough.',
      shown: '512',
      read: (text) => form.integer(text, 0, MIB),
      unset: DEFAULT_MIN_BODY_BYTES_PER_SEC,
    }),
    notificationsKept: setting('ANVIL_NOTIFY_LIMIT', {
      group: 'Limits',
      shared: true,
      meaning:
        'Most notifications that wait for one target. After that, ' +
        'the oldest are given up ([notifications](../use/notifications.md)).',
      shown: '10000000',
      read: (text) => form.integer(text, 1, 1_000_000_000),
      unset: 10_000_000,
    }),
  }
}
