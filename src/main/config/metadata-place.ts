/**
 * ANVIL_STATE_DIR/metadata-place.json says where the metadata is, after a restore or a move has changed that, and on a
 * host that has joined by a token. Without the file, the settings say it.
 */
import { join } from 'node:path'
import { parseDatabaseUrl } from '../../shared/database-url.ts'
import type { NodeId } from '../../shared/ids.ts'
import { readStateFile, writeStateFile } from '../secrets/state-file.ts'

export interface DatabaseUrls {
  global: string
  regional: string
}

/** A promotion has begun `timeline` at this position of the timeline `parent`. */
export interface Fork {
  timeline: number
  parent: number
  position: number
  /** Set if a restore has then made the embedded Postgres of the operator's server: where and when that has ended. */
  converted?: { position: number; atMs: number }
}

/** Of two places, the one with the higher epoch counts, then the one with the higher term, and then turn. */
export interface Place {
  /** Grows with each restore. */
  epoch: number
  /** Grows with each failover. @default 0 */
  term?: number
  /** Grows with each other change. */
  turn: number
  /** The node that runs the embedded Postgres, or null if the metadata is on the operator's servers. */
  host: NodeId | null
  /** The operator's servers. null if each node's settings name them, or if there is a `host`. */
  urls: DatabaseUrls | null
  /** The logs of the servers that restores have replaced. Such a server is refused while it has an older epoch. */
  replacedLogs: number[]
  /** The last failovers, oldest first. A restore follows them. @default none */
  forks?: Fork[]
  /** Whether nodes serve only under the lease of `host` (rule `primary-lease`). It is never taken back. */
  isLeased?: boolean
  /** The id of the Raft group that gives out the terms. There is one only after every node has stored `isLeased`. */
  group?: string
  /** When an operator has last let the database go on without most of its mirror. Those hosts may have another history. */
  resumedMs?: number
}

export interface KeptPlace {
  place: Place
  /**
   * The servers that this node's environment named when it learned of the place (`serversOf`). Those are ignored. If
   * the environment names others, the operator has changed it since, and it counts.
   */
  replaces: string | null
}

/** The format of a file with `isLeased`. Versions that do not know the lease refuse it. */
const LEASED_VERSION = 2

const fileOf = (stateDir: string): string => join(stateDir, 'metadata-place.json')

export const readPlace = (stateDir: string): KeptPlace | null =>
  readStateFile<KeptPlace>(fileOf(stateDir), ({ place }) => Number.isInteger(place?.epoch), LEASED_VERSION)

export const writePlace = (stateDir: string, kept: KeptPlace): void =>
  writeStateFile(fileOf(stateDir), kept, kept.place.isLeased === true ? LEASED_VERSION : undefined)

export const termOf = ({ term = 0 }: Place): number => term

export const isLater = (one: Place, other: Place): boolean =>
  (one.epoch - other.epoch || termOf(one) - termOf(other) || one.turn - other.turn) > 0

/** Names both databases, without users and passwords. */
export const serversOf = ({ global, regional }: DatabaseUrls): string =>
  [global, regional]
    .map((url) => parseDatabaseUrl(url))
    .map((parsed) => `${parsed?.server}/${parsed?.database}`)
    .join(' and ')
