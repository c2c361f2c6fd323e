/** What the shards in the repair queue mean for their blobs. Pure. */
import type { PgId } from '../../shared/ids.ts'
import type { QueuedBlobs } from '../metadata/contract.ts'
import { riskOf, sumOfRisks, type LossRisk, type ReadableDrive } from '../placement/loss-risk.ts'

/** Numbers of blobs. With a very long queue, they are lower bounds. */
export interface Damage {
  /** More shards are bad than the code can spare. */
  destroyed: number
  /** They cannot be read until an absent drive is back, although other blobs of their group can. */
  unreadable: number
  /** They can spare no further shard, although other blobs of their group can. */
  withoutSpare: number
  /** They wait for a shard on a drive that is there, which is damaged or overdue. */
  waiting: number
  /** The groups that are in more danger because of such blobs. */
  risk: LossRisk
}

export function damageOf(queued: readonly QueuedBlobs[], places: ReadonlyMap<string, ReadableDrive>): Damage {
  const damage = { destroyed: 0, unreadable: 0, withoutSpare: 0, waiting: 0 }
  const risks = new Map<`${PgId} ${string}`, Partial<LossRisk>>()
  for (const { pgId, k, m, members, bad, blobs, isNotable } of queued) {
    const ofGroup = riskOf({ k, m, members }, places)
    const risk = riskOf({ k, m, members: members.filter((_, index) => !bad.includes(index)) }, places)
    const isWorse = JSON.stringify(risk) !== JSON.stringify(ofGroup)
    if (risk !== null && isWorse) risks.set(`${pgId} ${JSON.stringify(risk)}`, risk)
    if (bad.length > m) damage.destroyed += blobs
    else if (isWorse && risk?.unreadable === 1) damage.unreadable += blobs
    else if (isWorse && risk?.nextDrive === 1) damage.withoutSpare += blobs
    if (bad.length <= m && isNotable && bad.some((index) => places.has(members[index] ?? ''))) damage.waiting += blobs
  }
  return { ...damage, risk: sumOfRisks([...risks.values()]) }
}
