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

/** Of two places, the one with the higher epoch counts, and then the one with the higher turn. */
export interface Place {
  /** Grows with each restore. */
  epoch: number
  /** Grows with each planned move. */
  turn: number
  /** The node that runs the embedded Postgres, or null if the metadata is on the operator's servers. */
  host: NodeId | null
  /** The operator's servers. null if each node's settings name them, or if there is a `host`. */
  urls: DatabaseUrls | null
  /** The logs of the servers that restores have replaced. Such a server is refused while it has an older epoch. */
  replacedLogs: number[]
}

export interface KeptPlace {
  place: Place
  /**
   * The servers that this node's environment named when it learned of the place (`serversOf`). Those are ignored. If
   * the environment names others, the operator has changed it since, and it counts.
   */
  replaces: string | null
}

const fileOf = (stateDir: string): string => join(stateDir, 'metadata-place.json')

export const readPlace = (stateDir: string): KeptPlace | null =>
  readStateFile<KeptPlace>(fileOf(stateDir), ({ place }) => Number.isInteger(place?.epoch))

export const writePlace = (stateDir: string, kept: KeptPlace): void => writeStateFile(fileOf(stateDir), kept)

export const isLater = (one: Place, other: Place): boolean =>
  one.epoch > other.epoch || (one.epoch === other.epoch && one.turn > other.turn)

/** Names both databases, without users and passwords. */
export const serversOf = ({ global, regional }: DatabaseUrls): string =>
  [global, regional]
    .map((url) => parseDatabaseUrl(url))
    .map((parsed) => `${parsed?.server}/${parsed?.database}`)
    .join(' and ')
