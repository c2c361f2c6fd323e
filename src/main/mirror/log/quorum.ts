/**
 * The arithmetic of the rules `mirror-quorum` and `one-database`, and the choice of receivers. Pure.
 * test/model/src/mirror.rs checks the first part.
 */
import { createHash } from 'node:crypto'
import { BoundedMap } from '../../../shared/cache/bounded-map.ts'
import type { NodeId } from '../../../shared/ids.ts'
import type { PlacementDrive, PlacementPlan } from '../../placement/erasure-code.ts'
import { STANDBY } from '../../postgres/embedded/settings.ts'

/**
 * The fewest of these members that commits may wait for. Exactly half is enough only while the server has not been
 * restarted: a restore may have replaced a server that was off.
 */
export function leastQuorum(members: number, wasRestarted: boolean): number {
  if (members <= 1) return 0
  return wasRestarted ? Math.floor(members / 2) + 1 : Math.ceil(members / 2)
}

/** Whether the server cannot commit without one of `hosts`. A lone member does not stop it. */
export const stopsServer = (hosts: ReadonlySet<NodeId>, members: readonly NodeId[]): boolean =>
  members.length > 1 && 2 * members.filter((member) => hosts.has(member)).length > members.length

/** A receiver's name for Postgres, and that of its slot. @param host the node that runs the embedded Postgres */
export const receiverName = (nodeId: NodeId, host: NodeId | null): string =>
  nodeId === host ? STANDBY : `${STANDBY}_${digestOf(nodeId)}`

/** The name by which Postgres shows a node's standby. No commit waits for it. */
export const standbyName = (nodeId: NodeId): string => `standby_${digestOf(nodeId)}`

const digests = new BoundedMap<NodeId, string>(1000)

/** Each look at a server needs the names many times, so they are cached. */
function digestOf(nodeId: NodeId): string {
  if (!digests.has(nodeId)) digests.set(nodeId, createHash('sha256').update(nodeId).digest('hex').slice(0, 16))
  return digests.get(nodeId)!
}

/** The receiver on the server's own host has a name of its own, so a handover changes two names in the setting. */
export function withNewHost(setting: string, before: NodeId, after: NodeId): string {
  const names = new Map([before, after].map((one) => [receiverName(one, before), receiverName(one, after)]))
  return setting.replaceAll(/\banvil\w*/g, (name) => names.get(name) ?? name)
}

export const isReceiverName = (name: string): boolean => /^anvil(_[0-9a-f]{16})?$/.test(name)

/** `synchronous_standby_names`, as far as the mirror writes it. */
export interface StandbySetting {
  quorum: number
  names: string[]
}

export const settingText = ({ quorum, names }: StandbySetting): string =>
  quorum === 0 ? '' : `ANY ${quorum} (${names.toSorted().join(', ')})`

/** @param settings the content of postgresql.auto.conf */
export const withSetting = (settings: string, setting: StandbySetting): string =>
  `${settings.replaceAll(/^synchronous_standby_names = .*\n/gm, '')}synchronous_standby_names = '${settingText(setting)}'\n`

/** Returns null for a value that somebody else has set. */
export function parseSetting(text: string): StandbySetting | null {
  // A host that is alone with the embedded Postgres sets its bare name (lone-log.ts).
  if (text === '' || text === STANDBY) return { quorum: 0, names: [] }
  const [, quorum, list] = /^ANY (\d+) \((.*)\)$/.exec(text) ?? []
  const names = list?.split(', ') ?? ['']
  return names.every(isReceiverName) ? { quorum: Number(quorum), names } : null
}

export interface MirrorSize {
  /** How many hosts have each commit. */
  quorum: number
  /** How many hosts receive the log. */
  members: number
  drivesPerHost: number
}

/**
 * Chooses the size of the mirror, so that a commit survives as many lost hosts and drives as the shards of a new
 * object. The server's own disk is not counted, because a node does not know which host an operator's server is on.
 * @param copies ANVIL_METADATA_COPIES
 */
export function mirrorSize(
  drives: readonly PlacementDrive[],
  plan: PlacementPlan | null,
  copies: number | null,
): MirrorSize {
  if (copies === 0) return { quorum: 0, members: 0, drivesPerHost: 1 }
  const hosts = Math.max(1, new Set(drives.map(({ nodeId }) => nodeId)).size)
  const { k, m } = plan ?? { k: 1, m: 0 }
  const mayFail = plan?.keeps === 'drive' ? 1 : Math.max(1, Math.floor(m / Math.ceil((k + m) / hosts)))
  const quorum = Math.min(hosts, copies ?? mayFail + 1)
  // With one more than the quorum, a commit waits for no dead host. With twice those that may fail, half are left.
  const members = Math.max(quorum + 1, 2 * (quorum - 1))
  return { quorum, members, drivesPerHost: Math.ceil((copies ?? m + 1) / quorum) }
}

/** The hosts that have too few SSDs for the log. It is empty unless the others are enough for a mirror of this size. */
export function hostsWithoutSsds(
  drives: readonly PlacementDrive[],
  { members, drivesPerHost }: MirrorSize,
): Set<string> {
  const hosts = [...Map.groupBy(drives, ({ nodeId }) => nodeId)]
  const slow = hosts.filter(([, its]) => its.filter(({ kind }) => kind === 'ssd').length < drivesPerHost)
  return new Set(hosts.length - slow.length >= members ? slow.map(([nodeId]) => nodeId) : [])
}

export interface Candidate {
  nodeId: NodeId
  zone: string
}

/** Chooses receivers from as many zones as possible. Otherwise, earlier candidates are preferred. */
export function chooseMembers(candidates: readonly Candidate[], count: number): Candidate[] {
  const inZone = new Map<string, number>()
  const ranked = candidates.map((candidate) => {
    const rank = candidate.zone === '' ? 0 : (inZone.get(candidate.zone) ?? 0)
    inZone.set(candidate.zone, rank + 1)
    return { candidate, rank }
  })
  return ranked
    .toSorted((a, b) => a.rank - b.rank)
    .slice(0, count)
    .map(({ candidate }) => candidate)
}

/** The quorum with which each commit is in two zones, if the members are. */
export function quorumAcrossZones(members: readonly Candidate[]): number {
  const zones = Map.groupBy(members, ({ nodeId, zone }) => zone || nodeId)
  return zones.size < 2 ? 0 : Math.max(...[...zones.values()].map((some) => some.length)) + 1
}
