/**
 * The functions in src/main/admin take a context argument. This file has its two types: `OperatedRegion` gives access
 * to the databases of a region, and `OperatedDirectory` to the global database.
 */
import type { Client } from 'pg'
import { DRIVE_KINDS } from '../../shared/s3/storage-classes.ts'
import type { ClusterStatus__Output } from '../grpc/generated/anvil/v1/ClusterStatus.ts'
import type { ObjectMetadata } from '../metadata/contract.ts'
import type { RegionMetadata } from '../metadata/region/whole-region.ts'
import type { ErasureCode } from '../placement/erasure-code.ts'
import type { PlacementDrive } from '../placement/failure-domains.ts'
import type { Keyring } from '../secrets/keyring.ts'

/** The databases of a region by their numbers. */
export type EachDatabase = ReadonlyMap<number, { metadata: ObjectMetadata }>

export interface OperatedRegion {
  /** All databases of the region behind one interface. */
  metadata: RegionMetadata
  /** Each database of the region, by its number. */
  each: EachDatabase
  erasureCode: 'auto' | ErasureCode
  /** The name of the operator who makes the change. `anvil cluster events` shows it with the change. */
  by: string
  /** Returns the status of the cluster, as one of its nodes sees it. */
  status(): Promise<ClusterStatus__Output>
}

/** The context of a change in the global database. Such a change may also need the databases of the region. */
export interface OperatedDirectory {
  /** A connection to the global database. */
  client: Client
  keyring: Keyring
  /** The name of the region in which the change is made. */
  region: string
  /** The name of the operator who makes the change. `anvil cluster events` shows it with the change. */
  by: string
  /** Opens the databases of the region, runs `work`, and closes them again. */
  withRegion: <T>(work: (metadata: RegionMetadata, each: EachDatabase) => Promise<T>) => Promise<T>
}

/**
 * Converts the status of the cluster into the list of drives that the placement code takes. Lost drives are left out.
 */
export const drivesOf = ({
  nodes,
}: ClusterStatus__Output): (PlacementDrive & { freeBytes: number; takesShards: boolean; isFull: boolean })[] =>
  nodes.flatMap((node) =>
    node.drives
      .filter(({ state }) => state !== 'lost')
      .map(({ id, state, totalBytes, freeBytes, kind }) => ({
        driveId: id,
        nodeId: node.id,
        zone: node.zone,
        totalBytes,
        kind: DRIVE_KINDS.find((one) => one === kind),
        freeBytes: Math.max(0, freeBytes),
        takesShards: node.state === 'alive' && state === 'online',
        isFull: node.state === 'alive' && state === 'full',
      })),
  )
