/**
 * Frees the buffers of messages early. grpc-js allocates two buffers for each message. By default, V8 frees them with a
 * full garbage collection every few dozen MiB, which costs more CPU than the transfer itself.
 */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { MIB } from '../../../shared/limits.ts'

const COLLECT_EVERY_BYTES = 8 * MIB

let movedBytes = 0
let collect: NodeJS.GCFunction | undefined

/** Counts the bytes of a message, and now and then runs a minor collection, which is cheap. */
export function countGarbage(bytes: number): void {
  if ((movedBytes += bytes) < COLLECT_EVERY_BYTES) return
  movedBytes = 0
  if (collect === undefined) setFlagsFromString('--expose-gc')
  ;(collect ??= runInNewContext('gc') as NodeJS.GCFunction)({ type: 'minor' })
}
