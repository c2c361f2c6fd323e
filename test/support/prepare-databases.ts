/** Does for a test what a node does first: locks the state folder, starts the embedded Postgres, and prepares it. */
import { NodeCalls } from '../../src/main/cluster/calls.ts'
import { KnownCluster } from '../../src/main/cluster/known-cluster.ts'
import type { Config } from '../../src/main/config/contract.ts'
import { prepareDatabases, type PreparedDatabases, type PrepareOptions } from '../../src/main/directory/index.ts'
import { mirrorDrives } from '../../src/main/mirror/drives.ts'
import { DatabasePlace } from '../../src/main/mirror/place/database-place.ts'
import { lockState } from '../../src/main/postgres/embedded/state-lock.ts'
import { DatabaseGate } from '../../src/main/postgres/database-gate.ts'
import type { NodeId } from '../../src/shared/ids.ts'
import { loadNative } from '../../src/shared/load-native.ts'

export type StartedDatabases = PreparedDatabases & { stop(): Promise<void> }

export async function startDatabases(config: Config, options: PrepareOptions): Promise<StartedDatabases> {
  const { logger, signal } = options
  const lock = await lockState(config.stateDir, 'node', { signal })
  const [native, nodeId, cluster] = [loadNative(), 'node' as NodeId, new KnownCluster(config.stateDir)]
  const calls = new NodeCalls({ self: nodeId, cluster, plane: native, logger })
  const drives = mirrorDrives(
    config.stateDir,
    () => [],
    () => false,
  )
  const place = new DatabasePlace(
    { config, native, logger, nodeId, cluster, calls, drives, gate: new DatabaseGate() },
    () => {},
  )
  const stop = () => place.close().finally(() => lock.release())
  try {
    await place.open(signal)
    return { ...(await prepareDatabases(config, { ...place.servers, isEmbedded: place.host !== null }, options)), stop }
  } catch (error) {
    await stop()
    throw error
  }
}
