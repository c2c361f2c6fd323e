/** Writes state changes of nodes and drives into the journal, which `anvil cluster events` shows. */
import type { LocalDrive, LocalDrives } from '../cluster/drives/local-drives.ts'
import type { Member, Membership } from '../cluster/membership/contract.ts'
import type { NodeId } from '../../shared/ids.ts'
import type { Journal } from '../../shared/journal.ts'
import type { OwnAddresses } from './own-addresses.ts'

/**
 * How many nodes write the event that another node has died. One writer is not enough, because that writer might die at
 * the same moment.
 */
const WITNESSES = 3

/** Records in the journal when other nodes stop answering, or come back. Each node records its own start and stop. */
export function noteMembers(membership: Membership, journal: Journal): void {
  /**
   * The nodes that gossip now reports as suspect or dead, each with the id of its process. The process id tells a node
   * that answers again from a node that was restarted.
   */
  const away = new Map<NodeId, string>()
  membership.on('state', (member, before) => {
    const { nodeId, processId, state, incarnation, addrs } = member
    const wasAway = away.get(nodeId) === processId
    if (state === 'suspect' || state === 'dead') away.set(nodeId, processId)
    else away.delete(nodeId)
    if (!isWitness(membership.members, nodeId)) return
    const name = `node ${nodeId} (${addrs[0]})`
    // Several nodes record this event. They all build the same `once` key, so the journal stores the event only once.
    const once = `${state}/${nodeId}/${incarnation}`
    if (state === 'suspect')
      journal.note({ kind: 'node-suspected', text: `${name} does not answer and is suspected`, once })
    else if (state === 'dead')
      journal.note({ kind: 'node-dead', text: `${name} is given up: it did not answer anybody`, once })
    else if (state === 'alive' && wasAway)
      journal.note({ kind: 'node-back', text: `${name} answers again: it was ${before}`, once })
  })
}

/**
 * Whether this node is one of those that write the events about the node `nodeId`. To choose them, the live nodes are
 * sorted by id, and the next WITNESSES nodes after `nodeId` are taken.
 */
export function isWitness(members: readonly Pick<Member, 'nodeId' | 'state' | 'self'>[], nodeId: NodeId): boolean {
  const others = members.filter((member) => member.nodeId !== nodeId && (member.self || member.state === 'alive'))
  const first = Math.max(
    0,
    others.findIndex((member) => member.nodeId > nodeId),
  )
  return [...others.slice(first), ...others.slice(0, first)].slice(0, WITNESSES).some(({ self }) => self)
}

/** Records in the journal when the addresses of this node change. */
export function noteAddresses(nodeId: NodeId, addresses: OwnAddresses, journal: Journal): void {
  addresses.on('change', (former) => {
    const [addrs, before] = [addresses.addrs.join(' '), former.join(' ')]
    if (addrs === before) return
    journal.note({
      kind: 'node-address',
      text: `node ${nodeId} has a new address: ${addrs}. It had ${before}`,
      details: { addrs, before },
    })
  })
}

const HOUR_MS = 3_600_000
const KINDS = { full: 'drive-full', hung: 'drive-hung', failed: 'drive-failed', offline: 'drive-offline' } as const

/** Records new drives, and changes of their state, in the journal. Call it before the drives are opened. */
export function noteDrives(drives: LocalDrives, journal: Journal): void {
  const notedStates = new Map<string, LocalDrive['state']>()
  drives.on('created', (driveId, path) =>
    journal.note({ kind: 'drive-new', text: `${path} is a new drive: ${driveId}`, details: { drive: driveId, path } }),
  )
  drives.on('state', ({ path, driveId, state, reason }) => {
    const before = notedStates.get(path)
    if (state === before) return
    const details = { path, ...(driveId === null ? {} : { drive: driveId }) }
    if (state === 'online') {
      // Write the event "drive is back" only after a real outage. Write none for a drive that comes online when the
      // node starts, or for a full drive that has free space again.
      if (before !== undefined && before !== 'full')
        journal.note({ kind: 'drive-online', text: `drive ${path} is back: it was ${before}`, details })
      notedStates.delete(path)
      return
    }
    notedStates.set(path, state)
    // A nearly full drive can switch between `full` and `online` with every deletion. The `once` key limits the event
    // "drive is full" to one per hour.
    const once = state === 'full' ? { once: `full/${driveId}/${Math.floor(Date.now() / HOUR_MS)}` } : {}
    journal.note({
      kind: KINDS[state],
      text: `drive ${path} is ${state}${reason === '' ? '' : `: ${reason}`}`,
      details,
      ...once,
    })
  })
}
