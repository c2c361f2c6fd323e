/**
 * Step 5 of a node's start: creates the parts that measure how well the data is protected, and how healthy the node is.
 */
import type { DatabaseGate } from '../../postgres/database-gate.ts'
import { fileSystemWarnings } from '../../../shared/file-systems.ts'
import type { Membership } from '../../cluster/membership/contract.ts'
import { RegionRedundancy } from '../../health/redundancy-figure.ts'
import { Redundancy } from '../../health/group-risks.ts'
import { lossWarnings } from '../../placement/loss-risk.ts'
import { ownPartition } from '../../tasks/partitions.ts'
import { NodeHealth, type HealthInput } from '../health.ts'
import type { Peers } from '../peers.ts'
import type { StorageRuntime } from '../threads/runtime.ts'
import { VERSION } from '../version.ts'
import type { NodeCluster } from './cluster.ts'
import type { NodeProcess } from './process.ts'
import type { NodeStorage } from './storage.ts'

export interface NodeCondition {
  health: NodeHealth
  redundancy: RegionRedundancy
  /**
   * The background check that finds placement groups whose data is at risk. `serve` in node.ts starts it after the node
   * has found its peers.
   */
  risks: Redundancy
}

export function watchHealth(
  { config, logger, parts, nodeId, gate, state, nodes, view }: NodeProcess,
  { storage, region }: NodeStorage,
  { drives, peers }: NodeCluster,
): NodeCondition {
  const { membership, drives: cluster } = peers
  const readable = () => cluster.reachable
  const redundancy: RegionRedundancy = new RegionRedundancy({
    metadata: region,
    readable,
    code: () => storage.groups.code,
    risk: () => risks.risk,
  })
  const risks = parts.add(
    'redundancy',
    new Redundancy({
      metadata: region,
      readable,
      self: nodeId,
      nodes,
      partition: () => ownPartition({ self: nodeId, nodes }),
      logger,
      refresh: async () => (await redundancy.refresh()).incomplete > 0,
    }),
    (part) => part.stop(),
  )
  const health = new NodeHealth(
    () => ({
      version: VERSION,
      draining: state.draining,
      ...databaseHealth(storage, gate),
      code: storage.groups.code,
      drives: drives.all,
      readable: cluster.reachable.length > 0,
      absentMembers: absentMembers(peers),
      redundancy: redundancy.last,
      lossWarnings: [
        ...lossWarnings({
          plan: storage.groups.code,
          placeable: view().drives,
          risk: redundancy.risk,
          nameOf: nodeName(membership),
          refusesUnprotected: view().everTwoDrives && !config.allowUnprotectedWrites,
        }),
        ...fileSystemWarnings(drives.all.filter(({ state }) => state !== 'offline')),
        ...new Set([...(state.further?.work.values() ?? [])].flatMap((part) => part.warnings())),
        ...(state.mirror?.warnings() ?? []),
        ...(state.keyWatch === null || state.keyWatch.warning === '' ? [] : [state.keyWatch.warning]),
      ],
    }),
    logger,
  )
  return { health, redundancy, risks }
}

/**
 * Returns the health of the regional databases. `metadata` is `away` only if all of them are down. Otherwise,
 * `databasesAway` lists those that are down.
 */
function databaseHealth(
  { databases }: StorageRuntime,
  gate: DatabaseGate,
): Pick<HealthInput, 'metadata' | 'databasesAway'> {
  const all = [...databases].map(([number, { metadata }]) => ({ number, health: metadata.health() }))
  const away = all.filter(({ health }) => health.state === 'away')
  if (away.length === all.length) return { metadata: all[0]!.health, databasesAway: [] }
  const reason = gate.refusal()
  if (reason !== '') return { metadata: { state: 'away', reason }, databasesAway: [] }
  return {
    metadata: { state: 'ok', reason: '' },
    databasesAway: away.map(
      ({ number, health }) => `database ${number} of the region is away, and its buckets with it: ${health.reason}`,
    ),
  }
}

/**
 * Returns one warning text for each node of the cluster that does not answer. Nodes that have shut down cleanly, or
 * that an operator has removed, get no warning.
 */
function absentMembers({ membership, drives, registered }: Peers): string[] {
  const name = nodeName(membership)
  return membership.members.flatMap(({ nodeId, state }) => {
    if (state === 'dead' && !registered.has(nodeId)) return []
    if (state === 'dead') return [`${name(nodeId)} is dead`]
    if (state === 'suspect') return [`${name(nodeId)} is suspected to be dead`]
    return state === 'alive' && !drives.answers(nodeId)
      ? [`${name(nodeId)} is alive, but its shard plane does not answer`]
      : []
  })
}

/** Returns a function that gives a node's id and address, for messages. */
const nodeName =
  (membership: Membership) =>
  (nodeId: string): string => {
    const [, , host] = membership.members.find((member) => member.nodeId === nodeId)?.addrs[0]?.split('/') ?? []
    return host === undefined ? `node ${nodeId}` : `node ${nodeId} (${host})`
  }
