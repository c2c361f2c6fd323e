/**
 * The end of step 4 of a node's start: reports the node's encryption keys, and chooses the one to write with. It must
 * come after the lease is taken, and before anything wraps a secret.
 */
import { KeyWatch } from '../../directory/encryption-keys/key-watch.ts'
import type { NodeProcess } from './process.ts'
import type { NodeStorage } from './storage.ts'

/** While a key waits, each node polls every second. In a large cluster, all nodes together poll ten times a second. */
const POLL_MS = 1000
const POLL_MS_PER_NODE = 100

/** @throws DeploymentError if the node lacks a key that the deployment needs */
export async function watchEncryptionKeys(
  { config, logger, parts, processId, state, nodes, fail }: NodeProcess,
  { databases, storage, retrying }: NodeStorage,
): Promise<void> {
  const watch = new KeyWatch({
    directory: storage.directory,
    nodes: storage.metadata.nodes,
    deploymentId: databases.deploymentId,
    region: config.region,
    processId,
    keys: config.encryptionKeys,
    keyring: storage.keys,
    logger,
    pauseMs: () => Math.max(POLL_MS, nodes().length * POLL_MS_PER_NODE),
    onLacking: fail,
  })
  state.keyWatch = parts.add('encryption keys', watch, (part) => part.stop())
  await retrying(() => watch.start())
}
