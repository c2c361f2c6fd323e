/** The part of ../contract.ts for the verdict on a database that was promoted or restored (rule `lesser-database`). */
import type { NodeId } from '../../../shared/ids.ts'
import type { DatabaseIdentity } from '../model.ts'

/** One life of a database, as a drive remembers it. */
export type DatabaseMark = Pick<DatabaseIdentity, 'systemId' | 'timeline'>

/** `systemId` and `timeline` are the last identity that was accepted. They are '' and 0 if none was. */
export interface Verdict extends DatabaseMark {
  /** Why the failover to that identity has lost nothing. It is '' if an operator has confirmed the identity. */
  proof: string
  /** Every failover since this timeline has lost nothing. It is 0 if an operator has accepted all that came before. */
  coversFrom: number
  /** Why the database may lack commits, or ''. A doubt stays until an operator confirms the database. */
  doubt: string
}

/** A server that receives the primary's log, or has a slot for that, and could be promoted. */
export interface Standby {
  /** Its `application_name`, or null while it is not connected. */
  name: string | null
  slot: string | null
  /** Whether it replays the log of this primary now. */
  follows: boolean
  /** Whether its confirmations count for commits now. That does not mean that every commit waits for it. */
  isSynchronous: boolean
}

export interface StandbyLook extends DatabaseMark {
  hasStandbys: boolean
  /** Changes with each change of what the database has recorded of the standbys, and of this node's commits. */
  version: string
}

/** What the database knows of the failover that led to its present timeline. */
export interface FailoverEvidence extends DatabaseMark {
  /** The last view of the primary on the timeline before. null if there is none of this system, as after a restore. */
  before: {
    /** The setting `synchronous_standby_names`. */
    synchronousNames: string
    standbys: Standby[]
    /** Whether `synchronous_commit` was `on` or `remote_apply` for all nodes. */
    commitsWait: boolean
  } | null
  /** Whether this server has received the log as a standby since its start. */
  wasStandby: boolean
  /** The standbys of this server. */
  standbys: Standby[]
  /** The names that Postgres gives to standbys without a name of their own. */
  defaultNames: string[]
  /** The nodes that may be running, and have not compared their drives with this timeline. */
  awaited: NodeId[]
}

export interface VerdictTable {
  /** Returns the present identity of the database, and the stored verdict. */
  current(): Promise<{ identity: DatabaseIdentity; verdict: Verdict }>
  /**
   * Records `confirmed` for the present identity, and returns that identity. It needs no drives: each node adopts the
   * identity for its own. After `stamps.beginEpoch`, removal also waits for `stamps.confirm`.
   */
  confirm(): Promise<DatabaseIdentity>
  /** Records `lossless`, unless the database has another identity than `of` by now, or a verdict. */
  recordLossless(of: DatabaseMark, proof: string): Promise<void>
  /** Records `doubted`, unless the database has another identity than `of` by now, or is confirmed or doubted. */
  recordDoubt(of: DatabaseMark, doubt: string): Promise<void>
  /**
   * Looks at the standbys. If the database still has the identity `compared`, it records them, and that the node has
   * compared its drives. It writes only what has changed.
   */
  look(nodeId: NodeId, compared: DatabaseMark): Promise<StandbyLook>
  /** @param graceMs for so long after the first look on this timeline, nodes whose lease has expired are awaited too */
  evidence(graceMs: number): Promise<FailoverEvidence>
}
