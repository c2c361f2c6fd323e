/**
 * Gives memory back when a node has become idle. V8 keeps garbage until its heap has grown further, which takes an idle
 * node hours.
 */
import { Session } from 'node:inspector/promises'
import type { Logger } from '../../shared/logger.ts'

const LOOK_MS = 30_000
/** A process is idle if it has used less than this fraction of a core since the last look. */
const IDLE_FRACTION = 0.05
const MICROSECONDS_PER_MS = 1000

/** Collects the garbage of this thread once in each idle time. */
export function releaseMemoryWhenIdle(logger: Logger): { stop(): void } {
  let before = process.cpuUsage()
  let isReleased = false
  const look = async (): Promise<void> => {
    const { user, system } = process.cpuUsage(before)
    before = process.cpuUsage()
    const isIdle = user + system < LOOK_MS * IDLE_FRACTION * MICROSECONDS_PER_MS
    if (isIdle && !isReleased) await collectGarbage()
    isReleased = isIdle
  }
  const timer = setInterval(() => {
    look().catch((error: unknown) => logger.debug({ err: error }, 'no memory was given back'))
  }, LOOK_MS).unref()
  return { stop: () => clearInterval(timer) }
}

async function collectGarbage(): Promise<void> {
  const session = new Session()
  session.connect()
  try {
    await session.post('HeapProfiler.collectGarbage')
  } finally {
    session.disconnect()
  }
}
