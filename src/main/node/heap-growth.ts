/**
 * Makes V8 run full garbage collections less often.
 * V8 starts a full collection when the old generation reaches a limit, and new Buffers count towards that limit. A node
 * keeps little live data, so V8 would set the limit only 8 MB above it. The bodies of a thousand small PUTs would then
 * trigger a full collection, although a cheap minor collection would free them.
 */
import { setFlagsFromString } from 'node:v8'

/**
 * By how many percent the heap may grow after a full garbage collection, before the next one starts. By default, V8
 * chooses between 10 and 300.
 */
const GROWTH_PERCENT = 150

/**
 * Limits the young generation of each thread to two halves of 32 MiB. On a large host, V8 would take 64 MiB for each.
 * Many small requests at once get up to a tenth slower, so it is only for nodes whose ANVIL_MEMORY_LIMIT is in MiB.
 * V8 reads this flag only before it makes a heap, so the scripts that start Anvil pass it to Node.
 */
export const YOUNG_GENERATION_FLAG = '--max-semi-space-size=32'

/**
 * Sets the V8 flag for heap growth, for all threads. Call it after the threads have started. V8 rejects its code cache
 * once a flag has changed, which would slow down their start.
 */
export function fixHeapGrowth(): void {
  setFlagsFromString(`--heap-growing-percent=${GROWTH_PERCENT}`)
}
