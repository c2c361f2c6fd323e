/** The types of the journal, which logs the region's events for operators. */
import type { NodeId } from '../../../shared/ids.ts'
import type { Happening } from '../../../shared/journal.ts'

export interface NewJournalEntry extends Happening {
  /** Identifies the event. All nodes that report the same event use the same key, so it is stored once. */
  key: string
  /** How long ago the event happened. */
  ageMs: number
}

export interface JournalEntry {
  /** Increases in the order in which entries are written. */
  entryId: number
  /** When the event happened, by the database's clock. */
  timeMs: number
  /** The node that wrote the entry, or '' if a command wrote it. */
  nodeId: NodeId | ''
  kind: string
  text: string
  /** The details as JSON, or '' if there are none. */
  details: string
  /** `nodeId` and `text` with the names of nodes and drives instead of their ids. */
  nodeName: string
  namedText: string
}
