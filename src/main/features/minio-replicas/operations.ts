/** The operations that answer MinIO's bucket replication. */
import type { AnyOperation } from '../../gateway/operations/operation.ts'
import { deleteReplica, putReplicaMarker } from './deletions.ts'
import { completeReplicaUpload, createReplicaUpload, putReplica } from './objects.ts'
import { headReplica, updateReplica } from './updates.ts'

export const replicaOperations: readonly AnyOperation[] = [
  putReplica,
  createReplicaUpload,
  completeReplicaUpload,
  putReplicaMarker,
  deleteReplica,
  headReplica,
  updateReplica,
]
