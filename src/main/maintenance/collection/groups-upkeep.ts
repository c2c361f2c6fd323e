/**
 * Takes placement groups through their states. One node at a time does this:
 * - It seals an open group that is full or no longer wanted. No new upload begins in a sealed group.
 * - It closes a sealed group when its last upload has ended. No blob can be committed to a closed group.
 * - It deletes a closed group that has no data.
 *
 * A group is "wanted" if some node would choose exactly its drives for new blobs (placement/slots.ts), either now or
 * once all temporarily absent nodes are back. So a short absence of a drive seals no group. If the network splits and
 * both sides still reach Postgres, neither side seals the groups of the other.
 */
import { formatCount } from '../../../shared/amounts.ts'
import { TimeSlices } from '../../../shared/time-slices.ts'
import type { PgId } from '../../../shared/ids.ts'
import type { Journal } from '../../../shared/journal.ts'
import type { MetadataPart, PlacementGroup } from '../../metadata/contract.ts'
import { groupDigest, type PlacementGroups } from '../../placement/groups.ts'
import { isDead } from '../../placement/remedy.ts'
import { fullGroupBytes } from '../../placement/slots.ts'
import { readDriveStates, ExpectedDrives, type AbsenceOptions, type DriveStates } from '../repair/absent-drives.ts'
import { count, type BackgroundTask, type Progress } from '../../tasks/background.ts'
import { remembered } from '../../tasks/remembered.ts'
import { EmptyGroups, type EmptyGroupOptions } from './empty-groups.ts'

export interface UpkeepOptions extends AbsenceOptions, EmptyGroupOptions {
  metadata: EmptyGroupOptions['metadata'] &
    MetadataPart<{
      groups: 'list' | 'seal' | 'sealed' | 'takeTurns' | 'close' | 'closable'
      leases: 'take'
      nodes: 'list' | 'wantedGroups'
      drives: 'list'
    }>
  groups: PlacementGroups
  journal?: Journal
  /** Returns the placement groups that uploads are writing to now, in any thread of this process. */
  inUse(): Promise<ReadonlySet<PgId>>
  /** Called with newly sealed groups, before `inUse` is called. From then on, no thread may begin uploads in them. */
  groupsSealed(ids: ReadonlySet<PgId>): void
  /**
   * Called in each round with a region-wide counter that grows as groups fill up. In a large cluster, placement uses
   * the counter to rotate new blobs over the drives (placement/slots.ts).
   * @default nothing is called
   */
  turned?(turns: number): void
  /** Called when this node has changed or deleted a group's row, so that other threads and nodes can be told. */
  changed(pgId: PgId): void
}

const UPKEEP_MS = 5000
const LEASE_MS = 20_000

export function groupUpkeep(options: UpkeepOptions): BackgroundTask {
  const { metadata, groups, cluster } = options
  const expected = new ExpectedDrives(options)
  const empty = new EmptyGroups(options)
  /** The sealed groups that this process knew in the last round. It has already stopped new uploads to them. */
  let heard: ReadonlySet<PgId> = new Set()
  let leads = false
  return {
    name: 'placement groups',
    idleMs: UPKEEP_MS,
    leads: () => leads,
    waitsForNews: () => !leads,
    async round(progress) {
      // The node that holds the lease seals, closes and deletes groups for the whole region. A node without drives may
      // not delete groups (removal-guard.ts), so it leaves the lease to a node that may.
      const led = leads
      leads =
        cluster.local().length > 0 && (await metadata.leases.take('placement groups', cluster.processId, LEASE_MS))
      if (leads && !led)
        options.journal?.note({ kind: 'leader', text: `node ${cluster.self} leads the upkeep of the region now` })
      expected.note()
      if (leads) await seal(options, expected, progress)
      // Every node, not only the lease holder, must stop its new uploads to sealed groups. Read these groups from the
      // database, because an upload or a re-encoding on any node can seal a group, too.
      const { ids: sealed, turns } = await metadata.groups.sealed()
      options.turned?.(turns)
      const fresh = new Set(sealed.filter((id) => !heard.has(id)))
      if (fresh.size > 0) {
        groups.leave(fresh)
        options.groupsSealed(fresh)
      }
      heard = new Set(sealed)
      if (leads && sealed.length > 0) await close(options, sealed, empty, progress)
      if (leads) await empty.round(progress)
      return false
    },
  }
}

async function seal(options: UpkeepOptions, expected: ExpectedDrives, progress: Progress): Promise<void> {
  const { metadata, groups, changed, journal } = options
  let given = 0
  const look = await readDriveStates(options)
  const [unwanted, slots] = [unwantedGroups(options, expected, look), groups.slots.plain.slots]
  const fullBytes = fullGroupBytes(look.known.filter(({ driveId }) => !isDead(driveId, look)))
  // Seal each open group that is full, or that no node wants to write to any more (see `unwantedGroups`).
  for (const group of await metadata.groups.list({ states: ['open'] })) {
    const isFull = group.bytes >= fullBytes
    if (!isFull && !(await unwanted(group))) continue
    await metadata.groups.seal(group.id)
    if (isFull && slots !== null && slots.turnsPerFullGroup > 0)
      await metadata.groups.takeTurns(slots.turnsPerFullGroup)
    changed(group.id)
    count(progress, 'sealed')
    if (!isFull) given++
  }
  // Tell operators only about groups that were sealed because the drives changed. Sealing a full group is routine.
  if (given > 0)
    journal?.note({
      kind: 'groups-sealed',
      text: `the drives have changed: ${formatCount(given, 'placement group gets', 'placement groups get')} no new objects any more`,
      details: { groups: given },
    })
}

function unwantedGroups(
  { metadata, groups }: UpkeepOptions,
  expected: ExpectedDrives,
  look: DriveStates,
): (group: PlacementGroup) => Promise<boolean> {
  const { slots } = groups
  const { needRoom, isNearlyFull } = groups.space
  // If no drive takes new shards, keep all groups open, because no better group could replace them.
  if (slots.plain.plan === null) return () => Promise.resolve(false)
  const ifWhole = groups.slotsWith(expected.of(look))
  const slices = new TimeSlices()
  // Each node stores in the database which groups it wants to write to. Read these lists only when needed, for a group
  // that this node does not want. That is rare, because nodes that see the same drives want the same groups.
  const reports = remembered(Infinity, () => metadata.nodes.wantedGroups())
  // Small blobs are stored as full copies while there is space. This tells whether a group's drives are too full to
  // keep such copies. Writers stop making copies before the drives get that full, so they will not replace the sealed
  // group with a new group of copies on the same drives.
  const mustGiveWay = ({ members }: PlacementGroup): boolean =>
    members.some((driveId) => needRoom.has(driveId)) || isNearlyFull
  return async (group) => {
    await slices.pause()
    // Seal the group to free space. Its full copies can be converted to the smaller erasure code only after the group
    // was sealed and closed.
    if (group.fullCopies && mustGiveWay(group)) return true
    // If this node's settings turn full copies off, it never wants a group of full copies. Other nodes may have other
    // settings, so their lists of wanted groups decide (see the end of this function).
    const mayWant = !group.fullCopies || groups.usesFullCopies
    if (mayWant && slots.wants(group)) return false
    if (group.members.some((driveId) => look.gone.has(driveId) || look.lost.has(driveId))) return true
    if (mayWant && ifWhole.wants(group)) return false
    const digest = groupDigest(group)
    // Keep the group if a node lists it as wanted. Also keep it if a node's list is older than the group, because that
    // list could not include the group yet.
    return !(await reports()).some(({ reportedMs, wanted }) => reportedMs <= group.openedMs || wanted.has(digest))
  }
}

async function close(
  { metadata, inUse, changed }: UpkeepOptions,
  sealed: readonly PgId[],
  empty: EmptyGroups,
  progress: Progress,
): Promise<void> {
  const busy = await inUse()
  const unused = new Set(await metadata.groups.closable())
  for (const id of sealed) {
    if (busy.has(id) || !unused.has(id)) continue
    await metadata.groups.close(id)
    empty.closed(id)
    changed(id)
    count(progress, 'closed')
  }
}
