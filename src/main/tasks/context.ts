/** What the lists of tasks get from the node. Each database of the region has background work of its own. */
import type { Journal } from '../../shared/journal.ts'
import type { Logger } from '../../shared/logger.ts'
import type { ObjectMetadata } from '../metadata/contract.ts'
import type { BackgroundTask } from './background.ts'
import type { ClusterView } from './cluster-view.ts'
import { oneAtATime } from './one-at-a-time.ts'

export interface TaskContext {
  region: string
  /**
   * Which of the region's databases `metadata` is. Tasks do not touch what belongs to another database. Tasks that
   * concern no single database, such as scrubbing, run with database 0.
   */
  database: number
  metadata: ObjectMetadata
  cluster: ClusterView
  logger: Logger
  journal: Journal
}

/**
 * Makes a task run on one node of the region at a time.
 * @param able whether this node can do the work now
 */
export const underLease = (
  { metadata, cluster }: Pick<TaskContext, 'metadata' | 'cluster'>,
  task: BackgroundTask,
  able?: () => boolean,
): BackgroundTask =>
  oneAtATime(task, { metadata, holder: cluster.processId, able, nodes: () => cluster.nodes().length })
