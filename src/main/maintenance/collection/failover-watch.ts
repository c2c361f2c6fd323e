/**
 * Lets removal go on by itself after a failover that has lost nothing (rule `lesser-database`). Each node records in the
 * database which standbys the primary has. After a failover, any node judges that record, and stores the verdict.
 */
import type { Journal } from '../../../shared/journal.ts'
import type { DatabaseMark, MetadataPart } from '../../metadata/contract.ts'
import { pauseAmong, type BackgroundTask, type Progress } from '../../tasks/background.ts'
import type { ClusterView } from '../../tasks/cluster-view.ts'
import type { DriveStamps } from './drive-stamps.ts'
import { judgeFailover } from './failover-proof.ts'
import { covers, isSame, markText, type RemovalGuard, type Standing } from './removal-guard.ts'

export interface FailoverWatchOptions {
  metadata: MetadataPart<{ verdicts: 'look' | 'evidence' | 'recordLossless' | 'recordDoubt' }>
  guard: RemovalGuard
  stamps: DriveStamps
  cluster: Pick<ClusterView, 'self' | 'nodes'>
  journal: Journal
  /**
   * Leases expire while there is no primary. So the verdict waits this long for nodes whose lease has expired.
   * @default three rounds
   */
  graceMs?: number
}

const WATCH_MS = 10_000
const WITHOUT_STANDBYS_MS = 60_000
const GRACE_ROUNDS = 3

export function failoverWatch(options: FailoverWatchOptions): BackgroundTask {
  const { metadata, guard, stamps, cluster } = options
  /** The identity with which this node has compared its drives. */
  let compared: DatabaseMark | null = null
  let stampedVersion = ''
  let idleMs = WATCH_MS
  return {
    name: 'failover watch',
    get idleMs() {
      return idleMs
    },
    async round(progress) {
      idleMs = WATCH_MS
      if (compared === null || isUnsettled(guard.standing)) compared = await compare(options)
      if (compared === null) return false
      const look = await metadata.verdicts.look(cluster.self, compared)
      if (!isSame(look, compared)) {
        compared = null
        return true
      }
      // A standby that lacks this view of the standbys will lack the stamp, too. So it cannot pass with an older view.
      if (look.version !== stampedVersion) await stamps.advance()
      stampedVersion = look.version
      if (isUnjudged(guard.standing)) await judge(options, compared, progress)
      else if (!look.hasStandbys && !isUnsettled(guard.standing)) idleMs = WITHOUT_STANDBYS_MS
      return false
    },
  }
}

const isUnsettled = (standing: Standing | null): boolean =>
  standing !== null && (standing.otherMarks.length > 0 || standing.verdict.doubt !== '')

const isUnjudged = (standing: Standing | null): boolean =>
  standing !== null &&
  standing.otherMarks.length > 0 &&
  standing.verdict.doubt === '' &&
  !isSame(standing.verdict, standing.identity)

/**
 * Compares the drives with the database, and records a doubt if they give a reason. Returns the identity of the database,
 * or null if that is read-only or has changed meanwhile.
 */
async function compare({ metadata, guard, stamps }: FailoverWatchOptions): Promise<DatabaseMark | null> {
  await guard.database()
  const { identity, verdict, otherMarks } = guard.standing!
  if (!identity.readWrite || identity.timeline !== stamps.epoch) return null
  const before = { systemId: identity.systemId, timeline: identity.timeline - 1 }
  const isAccepted = isSame(verdict, before) || isSame(verdict, identity)
  const earlier = otherMarks.find((mark) => !isSame(mark, before) && !(isAccepted && covers(verdict, mark)))
  if (earlier !== undefined && verdict.doubt === '') {
    const why = `a drive knew database ${markText(earlier)}, which is not the one just before it`
    await metadata.verdicts.recordDoubt(identity, why)
    await guard.database()
  }
  return identity
}

async function judge(options: FailoverWatchOptions, compared: DatabaseMark, progress: Progress): Promise<void> {
  const { metadata, guard, cluster, journal } = options
  const graceMs = options.graceMs ?? GRACE_ROUNDS * pauseAmong(cluster.nodes().length, WATCH_MS)
  const evidence = await metadata.verdicts.evidence(graceMs)
  if (!isSame(evidence, compared)) return
  const judgement = judgeFailover(evidence)
  if (judgement.kind === 'open') {
    progress.now = `the failover has no verdict yet: ${judgement.why}`
    journal.note({
      kind: 'database-changed',
      once: `open ${markText(compared)} ${judgement.waitsFor}`,
      text: progress.now,
    })
    return
  }
  if (judgement.kind === 'lossless') await metadata.verdicts.recordLossless(compared, judgement.why)
  else await metadata.verdicts.recordDoubt(compared, judgement.why)
  await guard.database()
}
