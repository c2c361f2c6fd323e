/**
 * `anvil admin metadata resume`. A server commits nothing while half of its receivers are away, because a restore or
 * a failover on their hosts could have replaced it. The operator can rule that out.
 * The roster then keeps only the live receivers.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { AdminError } from '../../../shared/admin-error.ts'
import type { NodeId } from '../../../shared/ids.ts'
import { callKind } from '../../cluster/calls.ts'
import { VIEW } from '../failover/participant.ts'
import { isFencedFrom } from '../failover/rules.ts'
import type { MirrorParts } from '../host.ts'

/** The input has the nodes that must not be dropped, and the output the receivers that the node has dropped as a keeper. */
const RESUME = callKind<NodeId[], NodeId[]>('mirror/resume', 30_000)
/** Ends the node's fence. The term of the place stays, so this overrules no failover that has succeeded. */
const LIFT_FENCE = callKind<null, void>('mirror/lift-fence')
/** Lets the host of the embedded Postgres note in the place that its database may now differ from another one. */
const NOTE_RESUMPTION = callKind<null, void>('mirror/note-resumption', 10_000)
/** Whether the node could keep a mirror, or a restore has locked it. */
const IS_NEEDED = callKind<null, boolean>('mirror/is-needed')

/** How long a receiver gets to stream again, after its fence is lifted. */
const RECONNECT_MS = 10_000
const POLL_MS = 100

/** Returns the command. It resolves with the names of the nodes that commits no longer wait for. */
export function resumeCommits(parts: MirrorParts): () => Promise<{ dropped: string[] }> {
  const { node, place, logs, news } = parts
  const { calls, cluster, nodeId } = node
  calls.handle(LIFT_FENCE, async () => {
    if (place.isFenced) cluster.update({ fence: { ...cluster.fence!, isLifted: true } })
    await logs.look()
  })
  const noteResumption = async (): Promise<void> => {
    if (place.embedded === null || place.current.group === undefined) return
    place.keep({ ...place.current, turn: place.current.turn + 1, resumedMs: Date.now() })
    await news.exchange()
  }
  calls.handle(NOTE_RESUMPTION, noteResumption)
  calls.handle(IS_NEEDED, () => logs.regional.whyUnable === '' || cluster.lockedBy !== null)
  calls.handle(RESUME, async (needed) => {
    const dropped = (await Promise.all(logs.mirrored.map((watch) => watch.resume(needed)))).flat()
    // The receivers may have gone only after `allowForFailovers` has looked.
    if (dropped.length > 0) await noteResumption()
    return dropped
  })
  return async () => {
    const running = [nodeId, ...(await news.exchange())]
    if (!logs.isWatching) return { dropped: [] }
    await allowForFailovers(parts, running)
    const answers = await calls.callEach(running, IS_NEEDED, null)
    const needed = running.filter((one) => answers.get(one) !== false)
    const dropped = await Promise.all(running.map((one) => calls.call(one, RESUME, needed)))
    await logs.look()
    if (logs.obstacle !== '') throw new AdminError(`the database still does not work: ${logs.obstacle}`)
    return { dropped: [...new Set(dropped.flat())].map((one) => calls.nameOf(one)) }
  }
}

/** The missing hosts may have begun a failover, or even finished one. */
async function allowForFailovers({ node, place, logs }: MirrorParts, running: readonly NodeId[]): Promise<void> {
  const { calls } = node
  const { host } = place
  await logs.look()
  if (place.current.group === undefined || host === null || !running.includes(host) || logs.obstacle === '') return
  const views = await calls.callEach(running, VIEW, null)
  const rival = running.find((nodeId) => nodeId !== host && views.get(nodeId)?.isCandidate === true)
  if (rival !== undefined) throw new AdminError(`${calls.nameOf(rival)} is taking the database over: try again`)
  await calls.call(host, NOTE_RESUMPTION, null)
  await Promise.all([...views.keys()].map((nodeId) => calls.call(nodeId, LIFT_FENCE, null)))
  const wasFenced = (nodeId: NodeId): boolean => isFencedFrom(place.current, views.get(nodeId)?.fence ?? null)
  const deadlineMs = performance.now() + RECONNECT_MS
  do await sleep(POLL_MS).then(() => logs.look())
  while (logs.regional.awaited.some(wasFenced) && performance.now() < deadlineMs)
}
