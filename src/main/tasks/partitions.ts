/**
 * Divides the work on placement groups among the nodes that answer. Each group has a number below NUMBERS, and each
 * node works on a range of numbers. So the database finds the repairs of a node by an index
 * (metadata/storage/repairs.ts), and no node reads those of the others.
 */
import type { PgId } from '../../shared/ids.ts'
import type { Partition } from '../metadata/contract.ts'
import { seedsOf } from '../placement/id-hash.ts'
import type { ClusterView } from './cluster-view.ts'

const NUMBERS = 2 ** 16
/** NUMBERS divided by the golden ratio: groups with neighbouring ids go to different nodes. */
const STEP = 40503

/**
 * The placement groups that this node works on. If two nodes have different views, both may work on a group, or none
 * for a moment. Doing the same work twice is safe.
 */
export function ownPartition({ self, nodes }: Pick<ClusterView, 'self' | 'nodes'>): Partition {
  const all = nodes()
  const position = all.indexOf(self)
  if (position < 0) return { from: 0, to: 0 }
  return { from: Math.ceil((position * NUMBERS) / all.length), to: Math.ceil(((position + 1) * NUMBERS) / all.length) }
}

/** @param piece a placement group, or any other work that has a name */
export function isMine(cluster: Pick<ClusterView, 'self' | 'nodes'>, piece: PgId | string): boolean {
  const { from, to } = ownPartition(cluster)
  const number = Math.imul(typeof piece === 'string' ? seedsOf(piece).one : piece, STEP) & (NUMBERS - 1)
  return from <= number && number < to
}
