/** Settings for the use of the CPU. */
import { MIB } from '../../../shared/limits.ts'
import type { PlatformFacts } from '../platform.ts'
import * as form from '../values.ts'
import type { ReadSetting } from '../setting.ts'

const MAX_THREADS = 256
/**
 * The upper limit of the default number of gateway threads. More threads need more memory and database connections, and
 * one Postgres cannot keep up with them.
 */
const MOST_GATEWAY_THREADS = 16
const BASE_BYTES = 256 * MIB
const BYTES_PER_CORE = 128 * MIB

export const gatewayThreadCount = (setting: ReadSetting, facts: PlatformFacts): number =>
  setting('ANVIL_GATEWAY_THREADS', {
    group: 'Tuning',
    meaning: 'Threads that serve S3 requests. With 0, the main thread does it.',
    shown: 'half of the cores, at most 16; 0 on one or two cores; fewer with little memory',
    read: (text) => form.integer(text, 0, MAX_THREADS),
    unset: threadDefaults(affordableCores(facts)).gatewayThreads,
  })

export function tuningSettings(setting: ReadSetting, facts: PlatformFacts) {
  return {
    workers: setting('ANVIL_WORKERS', {
      group: 'Tuning',
      meaning: 'Threads that hash, encrypt and erasure-code ([benchmark](../operate/benchmark.md)).',
      shown: 'three quarters of the cores; fewer with little memory',
      read: (text) => form.integer(text, 1, MAX_THREADS),
      unset: threadDefaults(affordableCores(facts)).workers,
    }),
    etag: setting<'md5' | 'fast'>('ANVIL_ETAG', {
      group: 'Tuning',
      shared: true,
      meaning:
        'With `fast`, ETags are not MD5. That takes less CPU, ' +
        'but some clients compare ETags with the MD5 of their files.',
      shown: 'md5',
      read: (text) => form.oneOf(text, ['md5', 'fast']),
      unset: 'md5',
    }),
  }
}

/**
 * How many cores the memory allows threads for. Each thread has a JavaScript heap of its own, and a container with
 * little memory may see all cores of a large host.
 */
const affordableCores = ({ cores, memoryBytes }: PlatformFacts): number =>
  Math.min(cores, Math.max(1, Math.floor((memoryBytes - BASE_BYTES) / BYTES_PER_CORE)))

/**
 * Returns the default numbers of threads for a host with this many cores.
 * With one or two cores, the gateway runs on the main thread, because a separate thread would only compete for the CPU.
 * With more cores, there are more threads than cores on purpose, because a workload rarely keeps both kinds of threads
 * busy. Small requests mostly use the gateway threads, and large uploads mostly use the workers
 * (docs/operate/performance.md).
 */
export function threadDefaults(cores: number): { gatewayThreads: number; workers: number } {
  const gatewayThreads = cores <= 2 ? 0 : Math.min(MOST_GATEWAY_THREADS, Math.floor(cores / 2))
  return { gatewayThreads, workers: cores - Math.floor(cores / 4) }
}
