/** Puts together those parts of the mirror that work without a database. A node uses them, and so does a restore. */
import type { NodeId } from '../../shared/ids.ts'
import { NodeCalls } from '../cluster/calls.ts'
import { KnownCluster } from '../cluster/known-cluster.ts'
import { mirrorDrives, type HostDrive } from './drives.ts'
import type { MirrorHost, MirrorParts } from './host.ts'
import { MirrorLogs } from './log/logs.ts'
import { DatabasePlace } from './place/database-place.ts'
import { PlaceNews } from './place/place-news.ts'
import { takePartInRestores } from './restore/participant.ts'

export interface MirrorPartsOptions extends Pick<MirrorHost, 'config' | 'native' | 'logger' | 'nodeId' | 'gate'> {
  drives(): readonly HostDrive[]
  prefersSsd(): boolean
  /** Starts this process again, at once. */
  restart(): void
}

/** The caller must hold the lock of the state folder. @throws AdminError if a file in it is damaged */
export function mirrorParts(options: MirrorPartsOptions): MirrorParts {
  const { config, native, logger, nodeId, gate } = options
  const cluster = new KnownCluster(config.stateDir)
  const calls = new NodeCalls({ self: nodeId, cluster, plane: native, logger })
  const drives = mirrorDrives(config.stateDir, options.drives, options.prefersSsd)
  const node: MirrorHost = { config, native, logger, nodeId, gate, cluster, calls, drives }
  const place = new DatabasePlace(node, options.restart)
  const parts = { node, place, news: new PlaceNews(node, place), logs: new MirrorLogs(node, place) }
  takePartInRestores(parts)
  return parts
}

/** Lets the known nodes call this one. Call it when the shard plane runs. */
export function answerKnownNodes({ node, news }: MirrorParts, addrs: readonly string[]): void {
  const { cluster, calls, native } = node
  let admitted = new Set<NodeId>()
  const admit = (): void => {
    for (const nodeId of cluster.nodeIds) if (!admitted.has(nodeId)) native.setAdmitted(nodeId, true)
    admitted = new Set(cluster.nodeIds)
  }
  news.addrs = addrs
  calls.listen()
  cluster.on('change', admit)
  admit()
}
