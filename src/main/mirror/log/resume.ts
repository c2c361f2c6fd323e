/**
 * `anvil admin metadata resume`. A server commits nothing while half of its receivers are away, because a restore or
 * a failover on their hosts could have replaced it. The operator can rule that out. The roster then keeps only the live receivers.
 */
import { AdminError } from '../../../shared/admin-error.ts'
import type { NodeId } from '../../../shared/ids.ts'
import { callKind } from '../../cluster/calls.ts'
import { termOf } from '../../config/metadata-place.ts'
import { VIEW } from '../failover/participant.ts'
import { isFencedFrom } from '../failover/rules.ts'
import type { MirrorParts } from '../host.ts'

/** The input has the nodes that must not be dropped, and the output the receivers that the node has dropped as a keeper. */
const RESUME = callKind<NodeId[], NodeId[]>('mirror/resume', 30_000)
/** Lets the host of the embedded Postgres overrule the fences of a failover that has had no result. */
const OVERRULE = callKind<NodeId[], void>('mirror/overrule', 10_000)
/** Whether the node could keep a mirror, or a restore has locked it. */
const IS_NEEDED = callKind<null, boolean>('mirror/is-needed')

/** Returns the command. It resolves with the names of the nodes that commits no longer wait for. */
export function resumeCommits(parts: MirrorParts): () => Promise<{ dropped: string[] }> {
  const { node, place, logs, news } = parts
  const { calls, cluster, nodeId } = node
  calls.handle(OVERRULE, (running) => overruleFences(parts, running))
  calls.handle(IS_NEEDED, () => logs.regional.whyUnable === '' || cluster.lockedBy !== null)
  calls.handle(RESUME, async (needed) => {
    const dropped = (await Promise.all(logs.mirrored.map((watch) => watch.resume(needed)))).flat()
    if (dropped.length > 0 && place.host === nodeId) cluster.update({ resumedTerm: termOf(place.current) })
    return dropped
  })
  return async () => {
    const running = [nodeId, ...(await news.exchange())]
    if (!logs.isWatching) return { dropped: [] }
    if (place.current.group !== undefined && place.host !== null && running.includes(place.host))
      await calls.call(place.host, OVERRULE, running)
    const answers = await calls.callEach(running, IS_NEEDED, null)
    const needed = running.filter((one) => answers.get(one) !== false)
    const dropped = await Promise.all(running.map((one) => calls.call(one, RESUME, needed)))
    await logs.look()
    if (logs.obstacle !== '') throw new AdminError(`the database still does not work: ${logs.obstacle}`)
    return { dropped: [...new Set(dropped.flat())].map((one) => calls.nameOf(one)) }
  }
}

async function overruleFences({ node, place, news, logs }: MirrorParts, running: readonly NodeId[]): Promise<void> {
  const before = place.current
  const views = [...(await node.calls.callEach(running, VIEW, null))]
  const terms = views.flatMap(([, { fence }]) => (isFencedFrom(before, fence) ? fence!.term : []))
  if (terms.length === 0 || place.embedded === null || place.current !== before) return
  const rival = views.find(([nodeId, { isCandidate }]) => isCandidate && nodeId !== node.nodeId)
  if (rival !== undefined) throw new AdminError(`${node.calls.nameOf(rival[0])} is taking the database over: try again`)
  place.keep({ ...before, term: Math.max(...terms) + 1, turn: before.turn + 1 })
  await news.exchange(running.filter((nodeId) => nodeId !== node.nodeId))
  await logs.look()
}
