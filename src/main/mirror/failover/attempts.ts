/** The two ways in which a node gets a new term. docs/internals/metadata-copies.md has the steps. */
import { AdminError } from '../../../shared/admin-error.ts'
import type { MirrorParts } from '../host.ts'
import { applyRest } from '../log/host-logs.ts'
import { withSetting } from '../log/quorum.ts'
import { setsOf } from '../log/roster.ts'
import { readRoster } from '../log/roster-table.ts'
import { isEndOfLog } from '../log/timelines.ts'
import { stageDatabase, stopAsPrimary } from '../place/incoming.ts'
import { switchOver } from '../place/switchover.ts'
import type { OwnStandby } from '../standby/own-standby.ts'
import { Deferred, type Candidate } from './candidate.ts'
import { promote, prove } from './promotion.ts'
import { firstSetting, isOnTimelineOf, isSuspected, stopsAll, stopsRivals } from './rules.ts'

/** Makes this node's standby the database, if the primary is silent for most of the roster. @throws Deferred, Error */
export async function takeOver(
  parts: MirrorParts,
  candidate: Candidate,
  standby: OwnStandby,
  signal: AbortSignal,
): Promise<void> {
  const { node, place, logs } = parts
  const { roster: lastSeen } = logs.regional.state!
  await standby.use(async (server, discard) => {
    // The roster may have changed just before the loss, so either view can be the older one. The proof decides.
    const applied = await server.inRegionalDatabase((client) => readRoster(client, 'regional'))
    const rosters = [applied, lastSeen].map(setsOf)
    await candidate.ask(rosters)
    const silence = new Map([...candidate.views].map(([nodeId, { silentMs }]) => [nodeId, silentMs]))
    if (!rosters.some((sets) => stopsAll(silence.keys(), sets)))
      throw new Deferred("more than half of the mirror's hosts must answer")
    if (!rosters.some((sets) => isSuspected(sets, silence))) throw new Deferred('other hosts still reach the database')
    if (!isOnTimelineOf(candidate.before, server.timeline))
      throw new Deferred("this node's standby has not followed the last failover")
    const has = { log: lastSeen.log_id, timeline: server.timeline, position: await server.replayed() }
    await candidate.fence(has)
    // Without the tunnel, the standby stops waiting for its stream, and reads what `applyRest` writes.
    await place.whileStopped(() =>
      switchOver(parts, candidate, {
        async catchUp() {
          await applyRest(node, server, { log: has.log, ends: candidate.ends, place: candidate.before }, signal)
          return prove(candidate, server)
        },
        async promote(roster) {
          signal.throwIfAborted()
          try {
            const next = candidate.nextPlace(await promote(parts, candidate, server, roster))
            const settings = withSetting(standby.primarySettings, firstSetting(roster, node.nodeId))
            await stopAsPrimary(server.postgres, () => settings)
            stageDatabase(node.config.stateDir, server.postgres, next)
            return { next }
          } finally {
            await discard()
          }
        },
      }),
    )
  })
}

/**
 * Lets this node go on with its own database, after a failover has fenced some nodes and has then ended without a result.
 * Only a later term overrules those fences. @throws Deferred, Error
 */
export async function stayPrimary({ logs, place, news }: MirrorParts, candidate: Candidate): Promise<void> {
  const { regional } = logs
  await candidate.ask([setsOf(regional.state!.roster)])
  if (!stopsRivals(candidate.views.keys(), setsOf(regional.state!.roster)))
    throw new Deferred("more than half of the mirror's hosts must answer")
  const { timeline, flushed } = regional.state!
  await candidate.fence({ log: regional.log, timeline, position: flushed })
  await regional.look()
  const { state, failure } = regional
  if (failure !== '' || state!.roster.moved_to !== null) throw new AdminError('its database does not work')
  if (!stopsRivals(candidate.fenced.keys(), setsOf(state!.roster)))
    throw new AdminError("more than half of the mirror's hosts must answer")
  if (
    !isEndOfLog({ timeline, position: state!.flushed }, candidate.nextPlace(null), [...candidate.ends.values()].flat())
  )
    throw new AdminError('its database is older than the mirror')
  candidate.requireCurrent()
  place.keep(candidate.nextPlace(null))
  void news.exchange()
}
