/**
 * Step 2 of a node's start: locks the state folder, and finds the databases. In a cluster, that takes the other nodes:
 * one of them may run the database, and commits may wait for this node. So the port for peers and the drives open here,
 * and a node that waits for its database can take part in a restore.
 */
import { AdminError } from '../../../shared/admin-error.ts'
import type { DeploymentId } from '../../../shared/ids.ts'
import { usesKinds } from '../../../shared/s3/storage-classes.ts'
import { EarlyDrives } from '../../cluster/drives/early-drives.ts'
import { driveShare } from '../../config/drive-share.ts'
import type { HostDrive } from '../../mirror/drives.ts'
import type { MirrorParts } from '../../mirror/host.ts'
import { answerKnownNodes, mirrorParts } from '../../mirror/parts.ts'
import { Succession } from '../../mirror/place/succession.ts'
import { mirrorRoutes } from './mirror-routes.ts'
import { postgresLayout } from '../../postgres/embedded/layout.ts'
import { removeUnfinishedFolders } from '../../postgres/embedded/unfinished-folders.ts'
import { lockState } from '../../postgres/embedded/state-lock.ts'
import { openAdminSocket, type AdminRoutes } from '../admin-socket.ts'
import { openPeerPort, type PeerPort } from '../peers.ts'
import { restartProcess } from '../restart.ts'
import { refuseKnownCopy } from '../snapshots/earlier-processes.ts'
import { StartError } from '../start-error.ts'
import { type GatewayThread, grpcThread } from '../threads/gateways.ts'
import { startWorkerPool } from '../worker-pool.ts'
import type { NodeProcess } from './process.ts'

export interface NodeStation {
  mirrorParts: MirrorParts
  succession: Succession
  earlyDrives: EarlyDrives
  workers: ReturnType<typeof startWorkerPool>
  /** It loads its code while the databases start. Step 6 gives it its settings. */
  grpc: GatewayThread
  /** The routes of the admin socket. Later steps add theirs. */
  adminRoutes: AdminRoutes
  /** Opens the port for peers, unless it is open. @throws StartError if the drives belong to another deployment */
  peerPort(deploymentId: DeploymentId): Promise<PeerPort>
}

/** @param waiting called before the node waits for other nodes or their database */
export async function openStation(node: NodeProcess, waiting: () => void): Promise<NodeStation> {
  const { config, logger, signal, parts, native, state } = node
  const { stateDir, dataDirs: paths } = config
  const lock = await lockState(stateDir, 'node', { signal })
  let opened: MirrorParts | null = null
  parts.add('databases', lock, async () => await opened?.place.close().finally(() => lock.release()))

  // A test replay may have been cut off.
  await removeUnfinishedFolders(postgresLayout(stateDir))
  const earlyDrives = new EarlyDrives({
    native,
    logger,
    stateDir,
    paths,
    share: () => driveShare(config),
  })
  const drives = (): HostDrive[] =>
    state.drives?.all.map((drive) => (drive.state === 'offline' ? earlyDrives.at(drive.path) : drive)) ??
    paths.map((path) => earlyDrives.at(path))
  const prefersSsd = (): boolean => usesKinds(node.view().classes ?? [])
  const mirror = (opened = mirrorParts({ ...node, drives, prefersSsd, restart: restartProcess }))
  const workers = parts.add('worker pool', startWorkerPool(native, config.workers, logger), (part) => part.close())
  const grpc = parts.add('gRPC thread', grpcThread(), (part) => part.close())
  parts.add('early drives', earlyDrives, (part) => part.stop())
  const peerPort = lazyPeerPort(node, mirror, () => succession.failover.start())
  // The other nodes must still confirm the last commits of the embedded Postgres.
  parts.add('embedded Postgres', mirror.place, async (place) => {
    if (mirror.node.cluster.nodeIds.length > 0) await place.close()
  })
  parts.add('logs of the metadata', mirror.logs, (part) => part.each((watch) => watch.stop()))
  const succession: Succession = parts.add('standby of the database', new Succession(mirror), (part) => part.stop())
  const routes = mirrorRoutes(mirror, succession, () => state.health?.names ?? null)
  routes['*'] = () => {
    const obstacle = mirror.logs.isWatching ? mirror.logs.obstacle : ''
    throw new AdminError(obstacle === '' ? 'this node is still starting' : `this node waits: ${obstacle}`)
  }
  parts.add('admin socket', await openAdminSocket(stateDir, routes, logger), (part) => part.close())

  const station = { mirrorParts: mirror, succession, earlyDrives, workers, grpc, adminRoutes: routes, peerPort }
  await findDatabases(node, station, waiting)
  return station
}

async function findDatabases(node: NodeProcess, station: NodeStation, waiting: () => void): Promise<void> {
  const { config, signal } = node
  const { node: host, place, news, logs } = station.mirrorParts
  const { content, nodeIds } = host.cluster
  if (content === null) return place.open(signal)
  refuseKnownCopy(config.stateDir, node.nodeId)
  if (place.host !== null && nodeIds.length > 0 && (content.region ?? config.region) !== config.region)
    throw new StartError([
      `REGION is ${config.region}, but the cluster of this node is in region ${content.region}: correct or remove REGION`,
    ])
  const isNeeded = place.host === null ? content.isMirrored : nodeIds.length > 0 || place.isLost
  if (isNeeded) await station.earlyDrives.start(content.deploymentId)
  await station.peerPort(content.deploymentId)
  // A host that is still alone may have invited another one before this start.
  if (!isNeeded) return place.open(signal).then(() => place.offer())
  waiting()
  // A restore may have replaced this node's database while the node was off.
  await news.ask()
  await place.open(signal)
  place.offer()
  await logs.untilUsable(signal)
}

function lazyPeerPort(node: NodeProcess, mirror: MirrorParts, onOpen: () => void): NodeStation['peerPort'] {
  const { config, parts, native } = node
  const { cluster, drives } = mirror.node
  let port: PeerPort | null = null
  parts.add('peer port', mirror.news, async (news) => {
    news.stop()
    await port?.close()
  })
  return async (deploymentId) => {
    const known = cluster.content?.deploymentId ?? deploymentId
    if (known !== deploymentId) {
      if (drives.open().length > 0)
        throw new StartError([
          `the database holds deployment ${deploymentId}, but the drives of this node belong to ${known}.`,
          'If the servers were lost, stop the new ones, start this node, and run: anvil admin metadata restore',
          `To start with nothing, empty ${config.stateDir} (ANVIL_STATE_DIR) and the drives.`,
        ])
      cluster.remove()
      await mirror.place.restart()
    }
    if (port !== null) return port
    port = await openPeerPort({ ...node, deploymentId, plane: native })
    const { addresses } = port
    answerKnownNodes(mirror, addresses.addrs)
    addresses.on('change', () => mirror.news.moved(addresses.addrs))
    mirror.news.start()
    onOpen()
    return port
  }
}
