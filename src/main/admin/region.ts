/**
 * Operators: what people change in a region. `anvil admin` and the console call the same functions. Each function first
 * checks whether the change is possible, and afterwards records the change in the events. The callers check who may
 * make the change.
 */
import type { ClusterStatus__Output } from '../grpc/generated/anvil/v1/ClusterStatus.ts'
import type { ObjectMetadata } from '../metadata/contract.ts'
import type { RegionMetadata } from '../metadata/region/whole-region.ts'
import type { ErasureCode } from '../placement/erasure-code.ts'
import type { PlacementDrive } from '../placement/failure-domains.ts'

export interface OperatedRegion {
  /** All databases of the region as one. */
  metadata: RegionMetadata
  /** Each of them by its number. */
  each: ReadonlyMap<number, { metadata: ObjectMetadata }>
  erasureCode: 'auto' | ErasureCode
  /** The name of the person who makes a change, as events show it. */
  by: string
  /** The region as one of its nodes sees it. */
  status(): Promise<ClusterStatus__Output>
}

/** All drives but lost ones, as placement sees them. */
export const drivesOf = ({
  nodes,
}: ClusterStatus__Output): (PlacementDrive & { freeBytes: number; takesShards: boolean })[] =>
  nodes.flatMap((node) =>
    node.drives
      .filter(({ state }) => state !== 'lost')
      .map(({ id, state, totalBytes, freeBytes }) => ({
        driveId: id,
        nodeId: node.id,
        zone: node.zone,
        totalBytes,
        freeBytes: Math.max(0, freeBytes),
        takesShards: node.state === 'alive' && state === 'online',
      })),
  )
