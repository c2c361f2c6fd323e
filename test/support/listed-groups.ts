/** Placement groups in memory, for the pure parts of placement. */
import type { GroupSource, SizedGroup } from '../../src/main/placement/balance.ts'
import {
  placesOf,
  riskOf,
  sumOfRisks,
  type GroupAtStake,
  type LossRisk,
  type ReadableDrive,
} from '../../src/main/placement/loss-risk.ts'

/** @param groups without moves that have begun */
export function sourceOf(groups: readonly SizedGroup[]): GroupSource {
  const byDrive = Map.groupBy(
    groups.flatMap((group) => group.members.map((driveId) => ({ driveId, group }))),
    ({ driveId }) => driveId,
  )
  const bytes = new Map(
    [...byDrive].map(([driveId, shards]) => [
      driveId,
      shards.reduce((sum, { group }) => sum + group.bytes / group.k, 0),
    ]),
  )
  return {
    bytesOnDrives: () => Promise.resolve(bytes),
    onDrives: (driveIds) =>
      Promise.resolve(driveIds.flatMap((driveId) => byDrive.get(driveId) ?? []).map(({ group }) => group)),
  }
}

export const lossRisk = (groups: readonly GroupAtStake[], readable: readonly ReadableDrive[]): LossRisk =>
  sumOfRisks(groups.flatMap((group) => riskOf(group, placesOf(readable)) ?? []))
