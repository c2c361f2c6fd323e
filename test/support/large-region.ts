/**
 * The rows of a large region in a real Postgres, and the background work of its nodes on them. No byte is written: the
 * drives are only rows.
 */
import { Redundancy } from '../../src/main/health/group-risks.ts'
import type { ClusterView } from '../../src/main/tasks/cluster-view.ts'
import { rebalancing } from '../../src/main/maintenance/moves/rebalancing.ts'
import { repairProgress } from '../../src/main/maintenance/repair/repair-progress.ts'
import { ownPartition } from '../../src/main/tasks/partitions.ts'
import type { ObjectMetadata } from '../../src/main/metadata/contract.ts'
import type { PlacementDrive } from '../../src/main/placement/erasure-code.ts'
import { PlacementGroups } from '../../src/main/placement/groups.ts'
import type { DriveId, NodeId } from '../../src/shared/ids.ts'
import { TIB } from '../../src/shared/limits.ts'
import type { TestMetadata } from './metadata.ts'

const logger = { debug() {}, info() {}, warn() {}, error() {} }
export const DRIVE_BYTES = 16 * TIB

export const nodeOf = (host: number): NodeId => `node ${String(host).padStart(4, '0')}` as NodeId

export class LargeRegion {
  readonly #rig: TestMetadata
  readonly #drivesPerHost: number
  #drives: PlacementDrive[] = []
  #nodes: NodeId[] = []
  #hosts = 0
  #version = 0

  constructor(rig: TestMetadata, drivesPerHost: number) {
    this.#rig = rig
    this.#drivesPerHost = drivesPerHost
  }

  /** Hosts with empty drives. */
  async join(hosts: number): Promise<void> {
    const nodes = Array.from({ length: hosts }, () => nodeOf(this.#hosts++))
    await this.#rig.sql(
      `INSERT INTO nodes (node_id, addrs, grpc_addr, zone, version, process_id, lease_until_ms, oldest_read_ms) SELECT id, '{}', '', '', '', id, 1e15, 0 FROM unnest($1::text[]) AS id`,
      [nodes],
    )
    const rows = await this.#rig.sql<[string, string]>(
      `INSERT INTO drives (drive_id, node_id, path, total_bytes) SELECT md5(id || '/' || i)::uuid, id, i::text, $3 FROM unnest($1::text[]) AS id, generate_series(0, $2 - 1) AS i
       RETURNING replace(drive_id::text, '-', ''), node_id`,
      [nodes, this.#drivesPerHost, DRIVE_BYTES],
    )
    this.#see(
      [...this.#nodes, ...nodes],
      [...this.#drives, ...rows.map(([driveId, nodeId]) => ({ driveId, nodeId, zone: '', totalBytes: DRIVE_BYTES }))],
    )
  }

  /** Closed groups of 4 + 2, each with a blob, on six hosts in a row. All drives get about as many. */
  async fill(groups: number, groupBytes: number): Promise<void> {
    await this.#rig.sql(
      `WITH made AS (
         INSERT INTO placement_groups (k, m, members, state, opened_ms)
         SELECT 4, 2, ARRAY(SELECT md5('node ' || lpad(((n + i) % $2)::text, 4, '0') || '/' || n / $2 % $3)::uuid FROM generate_series(0, 5) AS i), 2, 0
         FROM generate_series(1, $1::int4) AS n RETURNING id
       ), sized AS (INSERT INTO placement_group_sizes SELECT id, $4::int8 FROM made)
       INSERT INTO blobs (bucket_id, blob_id, pg_id, size, stripe_bytes, refs, encrypted) SELECT 1, gen_random_uuid(), id, $4::int8, 1, 1, false FROM made`,
      [groups, this.#hosts, this.#drivesPerHost, groupBytes],
    )
    await this.#rig.sql('VACUUM ANALYZE')
  }

  /** The hosts are gone for good. Returns their drives. */
  async lose(...gone: NodeId[]): Promise<DriveId[]> {
    await this.#rig.sql('UPDATE nodes SET lease_until_ms = 0 WHERE node_id = ANY($1)', [gone])
    const lost = this.#drives.filter(({ nodeId }) => gone.includes(nodeId as NodeId))
    this.#see(
      this.#nodes.filter((nodeId) => !gone.includes(nodeId)),
      this.#drives.filter((drive) => !lost.includes(drive)),
    )
    return lost.map(({ driveId }) => driveId as DriveId)
  }

  get nodes(): readonly NodeId[] {
    return this.#nodes
  }

  /** The background work of one node that looks at placement groups. */
  work(self: NodeId, metadata: ObjectMetadata) {
    const driveIds = (): DriveId[] => this.#drives.map(({ driveId }) => driveId as DriveId)
    const cluster: ClusterView = {
      processId: self,
      self,
      nodes: () => this.#nodes,
      isGone: (nodeId) => !this.#nodes.includes(nodeId),
      local: driveIds,
      reachable: driveIds,
      placeable: () => this.#drives,
      freeBytes: () => DRIVE_BYTES,
    }
    const groups = new PlacementGroups({
      metadata,
      native: { setPg() {}, forgetPg() {} },
      view: () => ({ version: this.#version, drives: this.#drives, everTwoDrives: true }),
      erasureCode: 'auto',
      allowUnprotectedWrites: false,
    })
    const common = { metadata, groups, cluster, logger, delayMs: 0 }
    return {
      share: () => ownPartition(cluster),
      /** Starts the check as a node does, and stops it after its first look. */
      risk: async () => {
        const redundancy = new Redundancy({
          metadata,
          logger,
          self,
          nodes: () => this.#nodes,
          readable: () => this.#drives,
          partition: () => ownPartition(cluster),
        })
        redundancy.start()
        await redundancy.stop()
        return redundancy.risk
      },
      repairProgress: (noRoom = new Map()) => repairProgress({ ...common, noRoom }),
      rebalancing: (beginAt: number) => rebalancing({ ...common, beginAt }),
    }
  }

  #see(nodes: NodeId[], drives: PlacementDrive[]): void {
    this.#nodes = nodes
    this.#drives = drives
    this.#version++
  }
}
