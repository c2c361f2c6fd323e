/** Chooses the drive that takes over a shard of a placement group from a dead or drained drive. No I/O. */
import type { DriveKind } from '../../shared/s3/storage-classes.ts'
import { zoneOf, type PlacementDrive } from './failure-domains.ts'
import { scoreOf, seedsOfDrives } from './id-hash.ts'

/** The fields of a group that the choice depends on. */
export interface ReplaceableGroup {
  id: number
  m: number
  members: readonly string[]
  /** Whether the group stores small blobs as full copies (full-copies.ts). @default false */
  fullCopies?: boolean
}

/**
 * Chooses the new drive for shard `index` of the group. That drive must hold no other shard of the group. If possible,
 * no node or zone ends up with more than m shards, or with more than one full copy. Among equally good drives, weighted
 * rendezvous hashing decides, so that the groups of a lost drive spread over all other drives.
 *
 * @param drives drives that take new shards now
 * @param known all known drives by id, to look up the nodes and zones of the shards that stay
 * @param kind is preferred among the drives that protect the group equally well
 * @returns null if every drive already holds a shard of the group
 */
export function replacementFor(
  group: ReplaceableGroup,
  index: number,
  drives: readonly PlacementDrive[],
  known: ReadonlyMap<string, PlacementDrive>,
  kind?: DriveKind,
): string | null {
  const members = new Set(group.members)
  const onNode = new Map<string, number>()
  const inZone = new Map<string, number>()
  for (const drive of group.members.flatMap((driveId, i) => (i === index ? [] : (known.get(driveId) ?? [])))) {
    onNode.set(drive.nodeId, (onNode.get(drive.nodeId) ?? 0) + 1)
    inZone.set(zoneOf(drive), (inZone.get(zoneOf(drive)) ?? 0) + 1)
  }
  const most = group.fullCopies === true ? 1 : group.m
  const beyond = (held = 0): number => Math.max(0, held + 1 - most)
  // If every node or zone is at its limit, take the least crowded one. That is better than a missing shard.
  let best: { driveId: string; crowding: number; score: number } | null = null
  for (const [i, seeds] of seedsOfDrives(drives).entries()) {
    const drive = drives[i]!
    const score = scoreOf(drive, seeds, group.id)
    if ((best?.crowding === 0 && score <= best.score) || members.has(drive.driveId)) continue
    const shards = beyond(onNode.get(drive.nodeId)) * group.members.length + beyond(inZone.get(zoneOf(drive)))
    const crowding = 2 * shards + Number(kind !== undefined && drive.kind !== kind)
    if (best === null || crowding < best.crowding || (crowding === best.crowding && score > best.score))
      best = { driveId: drive.driveId, crowding, score }
  }
  return best?.driveId ?? null
}
