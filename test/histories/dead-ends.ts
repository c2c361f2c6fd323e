/**
 * Tells the search early that a state cannot fit the answers that are still to come.
 *
 * A bucket with versions remembers how each race ended: in which order two writes came, which version a copy has read,
 * which one got a tag. Often only the last reads show that. Without this look ahead, each race would double the search.
 * A mistake here can only reject a right history. It cannot let a wrong one pass.
 */
import { type State, stepsOf, UNKNOWN, type Version } from './model.ts'
import type { Entry, Operation, Told } from './operations.ts'

/** What can change in a version, by the kind of operation that changes it. */
const CHANGED: Partial<Record<Operation['kind'], keyof Told>> = { tag: 'tags', retain: 'retention', hold: 'hold' }

/** @param open the entries that have not taken place yet */
export function isDeadEnd(state: State, open: readonly Entry[]): boolean {
  return Object.entries(state.keys).some(([key, versions]) => {
    if (!versions.some(hasOwnId)) return false
    const about = open.filter(({ operation }) => 'key' in operation && operation.key === key)
    const listings = about.filter(({ told }) => told?.versions !== undefined)
    return (
      !listings.every((listing) => canBeListed(versions, listing)) ||
      !canBeRead(state, versions, about, listings.at(-1))
    )
  })
}

/** Whether no other version can have its id, now or later. */
const hasOwnId = ({ id }: Version): boolean => id !== UNKNOWN && id !== 'null'

const idsIn = (listing: Entry | undefined): string[] => listing?.told!.versions!.map(({ versionId }) => versionId) ?? []

/** New versions come on top. So whatever a listing shows below a version must be there before that version. */
function canBeListed(versions: readonly Version[], listing: Entry): boolean {
  const oldestFirst = idsIn(listing).toReversed()
  let found = 0
  for (const version of versions.toReversed()) {
    const at = hasOwnId(version) ? oldestFirst.indexOf(version.id) : -1
    if (at > found) return false
    if (at >= 0) found = at + 1
    else if (version.id === UNKNOWN || version.id === oldestFirst[found]) found++
  }
  return true
}

/** What nothing will change any more in a version must be as later reads have seen it. */
function canBeRead(
  state: State,
  versions: readonly Version[],
  open: readonly Entry[],
  listing: Entry | undefined,
): boolean {
  const listed = idsIn(listing)
  // Versions below this one are not current until the listing.
  const cover = versions.findIndex((version) => hasOwnId(version) && listed.includes(version.id))
  const changes = open.filter(({ operation }) => operation.kind in CHANGED)
  return open.every((read) => {
    const { operation, told } = read
    if ((operation.kind !== 'get' && operation.kind !== 'getTags') || told?.code !== '') return true
    const at = versions.findIndex((version) => version.id === told.versionId && hasOwnId(version))
    if (at === -1) return true
    const settled = { ...told }
    for (const { operation: change, endedMs } of changes) {
      const named = 'versionId' in change ? change.versionId : undefined
      const isCovered = cover !== -1 && cover < at && endedMs < listing!.beganMs
      if (named === undefined ? !isCovered : named === told.versionId) delete settled[CHANGED[change.kind]!]
    }
    const [step] = stepsOf({ ...read, operation: { ...operation, versionId: told.versionId }, told: settled })
    return step!(state).length > 0
  })
}
