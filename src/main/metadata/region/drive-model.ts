/** The records of drives. */
import type { DriveId, NodeId } from '../../../shared/ids.ts'
import type { DriveKind } from '../../../shared/s3/storage-classes.ts'

export interface DriveRecord {
  driveId: DriveId
  nodeId: NodeId
  path: string
  totalBytes: number
  /** `lost` means that an operator has given the drive up (`drive replace`). Its shards are rebuilt on other drives. */
  state: 'active' | 'lost'
  /** The progress of moving all data off this drive (a drain), or null if the drive is not being drained. */
  drain: DriveDrain | null
  /** How long the drive has been unusable, by the database's clock. null: its node has not reported it as unusable. */
  awayMs: number | null
  /** Identifies the file system: drives of one node with the same value share one. It is '' if unknown. */
  fileSystem: string
  /** What an operator has set, or else what the kernel says. Nodes of earlier versions register none. */
  kind?: DriveKind
}

export type DriveRegistration = Pick<DriveRecord, 'driveId' | 'nodeId' | 'path' | 'totalBytes' | 'kind'> & {
  fileSystem?: string
}

/** The state of a drain. A drained drive gets no new shards, and its shards move to other drives. */
export interface DriveDrain {
  /** `empty` means that no data needs the drive any more, so it may be removed. */
  state: 'emptying' | 'empty'
  /** Whether the operator has accepted that data may have less protection after the drain. */
  weaker: boolean
  /** The time since the drain began, by the database's clock. */
  elapsedMs: number
  /** About how many bytes the drive held at first. `leftBytes` of them are still to be moved. */
  bytes: number
  leftBytes: number
  /** Why the drain is blocked, as text for operators. It is '' while data moves. */
  waitsFor: string
}
