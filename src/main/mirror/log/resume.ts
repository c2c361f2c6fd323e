/**
 * `anvil admin metadata resume`. A server commits nothing while half of its receivers are away, because a restore on
 * their hosts could have replaced it. The operator can rule that out. The roster then keeps only the live receivers.
 */
import { AdminError } from '../../../shared/admin-error.ts'
import type { NodeId } from '../../../shared/ids.ts'
import { callKind } from '../../cluster/calls.ts'
import type { MirrorParts } from '../host.ts'

/** The input has the nodes that must not be dropped, and the output the receivers that the node has dropped as a keeper. */
const RESUME = callKind<NodeId[], NodeId[]>('mirror/resume', 30_000)
/** Whether the node could keep a mirror, or a restore has locked it. */
const IS_NEEDED = callKind<null, boolean>('mirror/is-needed')

/** Returns the command. It resolves with the names of the nodes that commits no longer wait for. */
export function resumeCommits({ node, logs, news }: MirrorParts): () => Promise<{ dropped: string[] }> {
  const { calls, cluster, nodeId } = node
  calls.handle(IS_NEEDED, () => logs.regional.whyUnable === '' || cluster.lockedBy !== null)
  calls.handle(RESUME, async (needed) => (await Promise.all(logs.mirrored.map((watch) => watch.resume(needed)))).flat())
  return async () => {
    const running = [nodeId, ...(await news.exchange())]
    if (!logs.isWatching) return { dropped: [] }
    const answers = await calls.callEach(running, IS_NEEDED, null)
    const needed = running.filter((one) => answers.get(one) !== false)
    const dropped = await Promise.all(running.map((one) => calls.call(one, RESUME, needed)))
    await logs.look()
    if (logs.obstacle !== '') throw new AdminError(`the database still does not work: ${logs.obstacle}`)
    return { dropped: [...new Set(dropped.flat())].map((one) => calls.nameOf(one)) }
  }
}
