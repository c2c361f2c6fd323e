/** How the `anvil cluster` commands reach a node: by its admin socket, or by gRPC. */
import { existsSync } from 'node:fs'
import { adminSocketPath } from '../../node/admin-socket-path.ts'
import { requireConfig } from '../admin/databases.ts'
import { ownNodeId } from '../admin/named.ts'
import { runningNode } from '../running-node.ts'
import type { ClusterClient } from './grpc-client.ts'

export interface ConnectOptions {
  host?: string
  tlsCa?: string
}

export async function connect({ host, tlsCa }: ConnectOptions): Promise<ClusterClient> {
  const { config } = requireConfig({ mayGenerate: false })
  const { clusterClient } = await import('./grpc-client.ts')
  const nodeId = await ownNodeId(config.stateDir)
  return clusterClient({ url: host ?? config.publicGrpcAddr, jwtSecret: config.jwtSecret, caFile: tlsCa, nodeId })
}

/**
 * Returns the node that runs on this host, or null if there is none or it has no admin socket (a local Unix socket).
 * Commands prefer that socket to gRPC, because the gRPC library is slow to load.
 */
export function ownNode(): { stateDir: string } | null {
  const node = runningNode(process.env)
  return node !== null && existsSync(adminSocketPath(node.stateDir)) ? node : null
}
