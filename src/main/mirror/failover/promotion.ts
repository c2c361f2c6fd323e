/** Makes this node's standby the primary, after its candidate has fenced the others. Nothing is changed without a proof. */
import { AdminError } from '../../../shared/admin-error.ts'
import type { DriveId, NodeId } from '../../../shared/ids.ts'
import type { Fork } from '../../config/metadata-place.ts'
import { SYSTEM_ID, TIMELINE } from '../../metadata/region/identity.ts'
import type { MirrorParts } from '../host.ts'
import { receiverName } from '../log/quorum.ts'
import { setsOf, type Roster } from '../log/roster.ts'
import { readRoster } from '../log/roster-table.ts'
import { evidenceOf, isWitnessed } from '../restore/wholeness.ts'
import type { StandbyServer } from '../standby/standby-server.ts'
import type { Candidate } from './candidate.ts'

interface KnownDrive {
  driveId: DriveId
  nodeId: NodeId
  stamp: number
  /** The database's epoch for stamps. */
  epoch: number
}

const KNOWN_DRIVES = `SELECT replace(drive_id::text, '-', '') AS "driveId", node_id AS "nodeId",
    coalesce(stamp, 0)::float8 AS stamp, $1::int4 + timeline_base AS epoch
  FROM drives LEFT JOIN drive_stamps USING (drive_id), regional_marker WHERE state = 0`

/** `lossless`, and not `confirmed`, so that a later doubt still counts (rule `lesser-database`). $1 is the old timeline. */
const VERDICT = `UPDATE database_verdict SET system_id = ${SYSTEM_ID}, timeline = ${TIMELINE}, proof = $2,
    covers_from = CASE WHEN (system_id, database_verdict.timeline) = (${SYSTEM_ID}, before) THEN covers_from ELSE before END
  FROM (SELECT $1::int4 + timeline_base AS before FROM regional_marker) AS old WHERE doubt = ''`
const PROOF = "the standby has the log of more than half of the mirror's hosts"

/** Returns the roster at the end of the log. @throws AdminError unless the standby has every acknowledged commit */
export async function prove({ fenced, before }: Candidate, server: StandbyServer): Promise<Roster> {
  const [roster, known] = await server.inRegionalDatabase(
    async (client) =>
      [
        await readRoster(client, 'regional'),
        (await client.query<KnownDrive>(KNOWN_DRIVES, [server.timeline])).rows,
      ] as const,
  )
  if (roster.moved_to !== null) throw new AdminError(`the metadata has moved to ${roster.moved_to}`)
  const evidence = [...fenced].map(([nodeId, { ends, stamps }]) => ({
    ...evidenceOf(nodeId, known, Object.keys(stamps) as DriveId[]),
    hasLog: ends.some(({ timeline }) => timeline === server.timeline),
  }))
  if (roster.epoch < before.epoch || !isWitnessed(roster, evidence))
    throw new AdminError("more than half of the mirror's hosts must answer, and still have their drives")
  for (const { driveId, nodeId, stamp, epoch } of known) {
    const [itsEpoch = 0, itsStamp = 0] = fenced.get(nodeId)?.stamps[driveId]?.split(' ').map(Number) ?? []
    if (itsEpoch > epoch || (itsEpoch === epoch && itsStamp > stamp))
      throw new AdminError(`drive ${driveId} has seen changes that the standby lacks`)
  }
  return roster
}

/** Begins the term's timeline. Only this process can reach the server. @throws Error; the standby is of no use then */
export async function promote(
  { node }: MirrorParts,
  { fenced, term }: Candidate,
  server: StandbyServer,
  roster: Roster,
): Promise<Fork> {
  const members = [...fenced.keys()].filter((nodeId) => setsOf(roster).flat().includes(nodeId))
  // The slots keep the end of the old timeline for receivers that lack it.
  const fork = await server.promote(
    term,
    members.map((nodeId) => receiverName(nodeId, node.nodeId)),
  )
  await server.inRegionalDatabase(async (client) => {
    await client.query('SET default_transaction_read_only = off')
    await client.query(VERDICT, [fork.parent, PROOF])
  })
  return fork
}
