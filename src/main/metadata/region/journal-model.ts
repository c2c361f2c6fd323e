/** What happened in the region, as the database keeps it. */
import type { NodeId } from '../../../shared/ids.ts'
import type { Happening } from '../../../shared/journal.ts'

export interface NewJournalEntry extends Happening {
  /** The same for all who write the same event. */
  key: string
  /** How long ago it happened. */
  ageMs: number
}

export interface JournalEntry {
  /** In the order in which they were written. */
  entryId: number
  /** By the database's clock. */
  timeMs: number
  /** The node that wrote it. '': a command. */
  nodeId: NodeId | ''
  kind: string
  text: string
  /** JSON, or ''. */
  details: string
}
