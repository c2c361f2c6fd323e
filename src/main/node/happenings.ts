/** Writes changes of members and drives into the journal. */
import type { LocalDrive, LocalDrives } from '../cluster/drives/local-drives.ts'
import type { Member, Membership } from '../cluster/membership/contract.ts'
import type { NodeId } from '../../shared/ids.ts'
import type { Journal } from '../../shared/journal.ts'

/** How many nodes record that another one has died. A single one might die at the same moment. */
const WITNESSES = 3

/** Each node records its own start and stop. If a node stops answering, others record it. */
export function noteMembers(membership: Membership, journal: Journal): void {
  /** Processes that did not answer. */
  const away = new Map<NodeId, string>()
  membership.on('state', (member, before) => {
    const { nodeId, processId, state, incarnation, addrs } = member
    const wasAway = away.get(nodeId) === processId
    if (state === 'suspect' || state === 'dead') away.set(nodeId, processId)
    else away.delete(nodeId)
    if (!isWitness(membership.members, nodeId)) return
    const name = `node ${nodeId} (${addrs[0]})`
    // All witnesses speak of the same incarnation.
    const once = `${state}/${nodeId}/${incarnation}`
    if (state === 'suspect')
      journal.note({ kind: 'node-suspected', text: `${name} does not answer and is suspected`, once })
    else if (state === 'dead')
      journal.note({ kind: 'node-dead', text: `${name} is given up: it did not answer anybody`, once })
    else if (state === 'alive' && wasAway)
      journal.note({ kind: 'node-back', text: `${name} answers again: it was ${before}`, once })
  })
}

/** Whether this node is among the first few live nodes after the given node, in the order of ids. */
export function isWitness(members: readonly Pick<Member, 'nodeId' | 'state' | 'self'>[], nodeId: NodeId): boolean {
  const others = members.filter((member) => member.nodeId !== nodeId && (member.self || member.state === 'alive'))
  const first = Math.max(
    0,
    others.findIndex((member) => member.nodeId > nodeId),
  )
  return [...others.slice(first), ...others.slice(0, first)].slice(0, WITNESSES).some(({ self }) => self)
}

const HOUR_MS = 3_600_000
const KINDS = { full: 'drive-full', hung: 'drive-hung', failed: 'drive-failed', offline: 'drive-offline' } as const

/** Call it before the drives are opened. */
export function noteDrives(drives: LocalDrives, journal: Journal): void {
  const said = new Map<string, LocalDrive['state']>()
  drives.on('created', (driveId, path) =>
    journal.note({ kind: 'drive-new', text: `${path} is a new drive: ${driveId}`, details: { drive: driveId, path } }),
  )
  drives.on('state', ({ path, driveId, state, reason }) => {
    const before = said.get(path)
    if (state === before) return
    const details = { path, ...(driveId === null ? {} : { drive: driveId }) }
    if (state === 'online') {
      // Do not record a drive that is found at the start, or a full drive that has room again.
      if (before !== undefined && before !== 'full')
        journal.note({ kind: 'drive-online', text: `drive ${path} is back: it was ${before}`, details })
      said.delete(path)
      return
    }
    said.set(path, state)
    // A drive may be full again after each deletion.
    const once = state === 'full' ? { once: `full/${driveId}/${Math.floor(Date.now() / HOUR_MS)}` } : {}
    journal.note({
      kind: KINDS[state],
      text: `drive ${path} is ${state}${reason === '' ? '' : `: ${reason}`}`,
      details,
      ...once,
    })
  })
}
