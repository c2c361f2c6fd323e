/** Formats the state of the cluster as a table. */
import { spaceOf } from '../../../shared/file-systems.ts'
import type { ClusterStatus__Output } from '../../grpc/generated/anvil/v1/ClusterStatus.ts'
import type { Drain__Output } from '../../grpc/generated/anvil/v1/Drain.ts'
import type { Database__Output } from '../../grpc/generated/anvil/v1/Database.ts'
import type { Rebalancing__Output } from '../../grpc/generated/anvil/v1/Rebalancing.ts'
import type { Repair__Output } from '../../grpc/generated/anvil/v1/Repair.ts'
import { formatAge, formatBytes, formatCount } from '../../../shared/amounts.ts'
import { betterCodeText, classText, kindSpace, kindText } from '../../../shared/text/class-space.ts'
import { isLastKnown } from '../../../shared/text/last-known.ts'
import { tableLines } from '../output.ts'
import { healthLines, labelled } from './health-lines.ts'
import { spaceLines } from './space-lines.ts'

type Node = ClusterStatus__Output['nodes'][number]

/** A node of an earlier version sends no names. */
const nameOf = ({ name, id }: Pick<Node, 'name' | 'id'>): string => name || id

export const driveName = (node: Pick<Node, 'name' | 'id'>, { id, path }: Node['drives'][number]): string =>
  path === '' ? id : `${nameOf(node)}:${path}`

const { compare } = new Intl.Collator('en', { numeric: true })

export function clusterTable(status: ClusterStatus__Output, nowMs: number): string[] {
  const { redundancy, metadata } = status
  const byName = status.nodes.toSorted((a, b) => compare(nameOf(a), nameOf(b)))
  const nodes = byName.map((node) => ({
    node: nameOf(node),
    state: (node.unreachable ? 'unreachable' : node.state) + (node.inMaintenance ? ', maintenance' : ''),
    since: node.changedMs === 0 ? '-' : formatAge(nowMs - node.changedMs),
    zone: node.zone || '-',
    version: node.version,
    drives: `${node.drives.filter((drive) => drive.state === 'online').length}/${node.drives.length}`,
    used: used(node),
    address: node.addrs.join(' '),
  }))
  const drives = byName.flatMap((node) =>
    node.drives
      .toSorted((a, b) => compare(a.path, b.path))
      .map((drive) => ({
        drive: driveName(node, drive),
        state: drive.state,
        kind: drive.kind || '-',
        size: formatBytes(drive.totalBytes),
        free: drive.freeBytes < 0 ? '-' : formatBytes(drive.freeBytes),
        node: node.id.slice(-8),
        path: drive.path || '-',
      })),
  )
  const stale = isLastKnown(status) ? 'as last known: ' : ''
  const asked = status.nodes.find(({ id }) => id === status.nodeId)
  return [
    `region ${status.region}, deployment ${status.deploymentId}, asked of ${nameOf(asked ?? { id: status.nodeId, name: '' })}`,
    '',
    ...(status.health == null ? earlierWarnings(status) : healthLines(status.health)),
    '',
    ...tableLines(nodes, ['node', 'state', 'since', 'zone', 'version', 'drives', 'used', 'address']),
    '',
    ...tableLines(drives, ['drive', 'state', 'size', 'free', 'kind', 'node', 'path']),
    ...drainLines(status),
    '',
    `redundancy  new objects ${redundancy?.code || 'none: writes are refused'}; ${riskText(status)}`,
    `            ${stale}${formatCount(redundancy?.objectsBelowFull ?? 0, 'object')} below full redundancy ` +
      `(${formatCount(redundancy?.shardsToRepair ?? 0, 'shard')} to repair), ` +
      `${formatCount(redundancy?.groupsBelowFull ?? 0, 'placement group')} with ${formatBytes(redundancy?.bytesBelowFull ?? 0)}`,
    ...(redundancy?.repairWaitsFor && redundancy.repairWaitsFor !== status.repair?.waitsFor
      ? [`            the repair waits for ${redundancy.repairWaitsFor}`]
      : []),
    ...(redundancy?.betterCode ? [`            ${betterCodeText(redundancy.betterCode)}`] : []),
    ...labelled('space', spaceLines(status.space, nowMs)),
    ...labelled('kinds', kindLines(status)),
    ...labelled(
      'classes',
      (status.space?.classes ?? []).map((one) => `${one.name}: ${classText(one)}`),
    ),
    ...labelled('network', packetLines(status)),
    `databases   global ${database(metadata?.global)}, regional ${database(metadata?.regional)}`,
    ...protectionLines(metadata).map((line) => `            ${stale}${line}`),
    ...labelled('standbys', metadata?.standbys ?? []),
  ]
}

/** With one kind of drive, the lines about space say it all. */
function kindLines({ nodes }: ClusterStatus__Output): string[] {
  const kinds = kindSpace(nodes)
  return kinds.length < 2 ? [] : kinds.map((one) => `${one.kind}: ${kindText(one)}`)
}

/** A node of an earlier version sends no health checks. */
const earlierWarnings = ({ warnings, problems }: ClusterStatus__Output): string[] =>
  labelled('warning', [...warnings, ...problems.map(({ peer, text }) => `peer ${peer}: ${text}`)])

/** The largest UDP payload in an ordinary Ethernet frame of 1500 bytes. */
const ETHERNET_PACKET_BYTES = 1472

/**
 * Returns lines that show the size of the packets between nodes, with a hint if jumbo frames would help. Returns no
 * lines if the node has no peers.
 */
export function packetLines({
  smallestPacketBytes: smallest,
  largestPacketBytes: largest,
}: Pick<ClusterStatus__Output, 'smallestPacketBytes' | 'largestPacketBytes'>): string[] {
  if (largest === 0) return []
  const size = `packets to other nodes have ${smallest === largest ? '' : `${smallest} to `}${largest} bytes`
  return smallest > ETHERNET_PACKET_BYTES
    ? [size]
    : [size, 'with jumbo frames (MTU 9000) on all hosts and switches, large objects take about 40 % less CPU']
}

export function rebalancingText({ leastBytes, movedBytes, bytesPerSecond, waitsFor }: Rebalancing__Output): string {
  const left = Math.max(0, leastBytes - movedBytes)
  return (
    `drives are evened out: ${formatBytes(movedBytes)} of at most ${formatBytes(leastBytes)} ` +
    `moved${waitsText(waitsFor) || speedText(left, bytesPerSecond, 'at most ')}`
  )
}

const repairText = ({ doneBytes, leftBytes, bytesPerSecond, waitsFor }: Repair__Output): string =>
  `data is repaired: ${formatBytes(doneBytes)} written, ` +
  `about ${formatBytes(leftBytes)} left${waitsText(waitsFor) || speedText(leftBytes, bytesPerSecond)}`

/** Formats the speed and the remaining time. Returns '' while the speed is 0, because no time can be estimated then. */
const speedText = (leftBytes: number, bytesPerSecond: number, atMost = ''): string =>
  bytesPerSecond === 0
    ? ''
    : `, ${formatBytes(bytesPerSecond)}/s, ${atMost}${formatAge((leftBytes / bytesPerSecond) * 1000)} left`
const waitsText = (waitsFor: string): string => (waitsFor === '' ? '' : `; waits for ${waitsFor}`)

function drainLines(status: ClusterStatus__Output): string[] {
  // Without the database, no data moves, and the last speeds would promise an end.
  if (isLastKnown(status)) return []
  const { nodes, rebalancing, repair, moveRate, rateWindows } = status
  const lines = nodes.flatMap((node) => {
    const drives = node.drives.filter(({ state }) => state !== 'lost')
    if (drives.length > 0 && drives.every(({ drain }) => drain?.empty === true))
      return [`node ${nameOf(node)} is empty and may be removed`]
    return drives.flatMap((drive) =>
      drive.drain === null ? [] : [`drive ${driveName(node, drive)} ${drainText(drive.drain)}`],
    )
  })
  if (repair !== null) lines.unshift(repairText(repair))
  if (rebalancing !== null) lines.push(rebalancingText(rebalancing))
  if (moveRate > 0) lines.push(`each node writes at most ${formatBytes(moveRate)}/s for repair, drains and rebalancing`)
  lines.push(
    ...rateWindows.map(
      ({ hours, rate }) => `from ${hours}: ${rate === 0 ? 'without a limit' : `at most ${formatBytes(rate)}/s`}`,
    ),
  )
  return lines
}

/** Formats the progress of a drain. */
export function drainText({ empty, totalBytes, leftBytes, bytesPerSecond, waitsFor }: Drain__Output): string {
  if (empty) return 'is empty and may be removed'
  return (
    `is emptied: ${formatBytes(totalBytes - leftBytes)} of ${formatBytes(totalBytes)} ` +
    `moved${waitsText(waitsFor) || speedText(leftBytes, bytesPerSecond)}`
  )
}

function riskText(status: ClusterStatus__Output): string {
  const { redundancy, nodes, metadata } = status
  if (isLastKnown(status)) return 'what may be lost is not known without the database'
  const zoned = nodes.some(({ zone }) => zone !== '')
  if ((redundancy?.groupsUnreadable ?? 0) > 0) return 'some objects cannot be read now'
  if (redundancy?.singleDriveAtRisk === true) return 'the loss of one drive can lose data'
  if (redundancy?.singleNodeAtRisk === true) return 'the loss of one node can lose data'
  const isUnprotected = metadata?.global?.unprotected === true || metadata?.regional?.unprotected === true
  const but = isUnprotected ? ', but not the server of a database' : ''
  if (!zoned) return `any one drive or node may be lost${but}`
  return redundancy?.singleZoneAtRisk === true
    ? `any one drive or node may be lost${but}, the loss of a zone can lose data`
    : `any one drive, node or zone may be lost${but}`
}

function database(state: Database__Output | null | undefined): string {
  if (state === null || state === undefined) return 'unknown'
  const reason = state.reason === '' ? '' : ` (${state.reason})`
  return `${state.state}${reason}${state.embedded ? ', embedded' : ''}`
}

/** A node of an earlier version sends no protection. */
function protectionLines(metadata: ClusterStatus__Output['metadata']): string[] {
  const [global, regional] = [metadata?.global?.protection ?? '', metadata?.regional?.protection ?? '']
  if (global !== regional) return [`global: ${global}`, `regional: ${regional}`]
  return global === '' ? [] : [`both: ${global}`]
}

function used(node: Node): string {
  const space = spaceOf([node])
  return space.total === 0 ? '-' : `${formatBytes(space.used)} of ${formatBytes(space.total)}`
}

/**
 * Returns a line that says how much data is stored as full copies instead of erasure-coded. Returns no line if there is
 * no such data.
 */
export const fullCopyLines = (bytes: number, storedBytes: number): string[] =>
  bytes === 0 ? [] : [`${formatBytes(bytes)} of small objects are full copies, which take ${formatBytes(storedBytes)}`]
