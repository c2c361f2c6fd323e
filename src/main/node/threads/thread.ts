/** The main file of a gateway thread. It runs a gateway (runtime.ts) on the S3 port. */
import type { ToThread } from './messages.ts'
import { createGatewayRuntime, openStorageRuntime, type StorageRuntime } from './runtime.ts'
import { answerMessages, host, input, port } from './thread-host.ts'

const storage = await openStorage()
const runtime = createGatewayRuntime(input.config, storage, host)

answerMessages({
  opened: () => ({ storage, runtime }),
  listen: async () => (await runtime.listen()).port,
  drain: (ms) => runtime.drain(ms),
  close: () => storage.close(),
})

/** Opens the storage. While it waits for the database, the thread handles only the `close` message. */
async function openStorage(): Promise<StorageRuntime> {
  const ending = new AbortController()
  const hear = (message: ToThread): void => {
    if (message.type === 'close') ending.abort()
  }
  port.on('message', hear)
  try {
    return await openStorageRuntime(input, host, ending.signal)
  } catch (error) {
    if (ending.signal.aborted) process.exit(0) // In a worker, this ends only the thread.
    throw error
  } finally {
    port.off('message', hear)
  }
}
