/**
 * ANVIL_STATE_DIR/cluster.json has what a node must know of its cluster before it has a database: the other nodes, and
 * its part in the metadata mirror. A node that has always been alone with its database has no such file.
 */
import { EventEmitter } from 'node:events'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { DeploymentId, NodeId } from '../../shared/ids.ts'
import { readStateFile, stateFileText, writeStateFile } from '../secrets/state-file.ts'

/** A node's promise to the candidate of a failover: it supports no primary of an earlier term (rule `one-term`). */
export interface Fence {
  epoch: number
  term: number
  by: NodeId
  /** Set when an operator has stated that the candidate is off. The term stays used. */
  isLifted?: boolean
}

export interface KnownClusterFile {
  deploymentId: DeploymentId
  /** The addresses of the other registered nodes. */
  nodes: Record<NodeId, string[]>
  /** Whether commits of the operator's servers may wait for this node. */
  isMirrored: boolean
  /** The sets of nodes that commits wait for, by server, as this node has last seen them. */
  rosters: Record<string, NodeId[][]>
  /** The node whose restore has stopped this one (rule `one-database`). */
  lockedBy: NodeId | null
  /** The last fence that this node has accepted. */
  fence?: Fence
  /** The REGION under which this node has met another one, with the embedded Postgres. It is the setting's default. */
  region?: string
}

const FILE = 'cluster.json'
/** A restore learns the other nodes from these. */
const NODES_IN_EXCERPT = 8

/** Emits `change` after the file was written. */
export class KnownCluster extends EventEmitter<{ change: [] }> {
  readonly #file: string
  #content: KnownClusterFile | null

  /** @throws AdminError if the file is damaged */
  constructor(stateDir: string) {
    super()
    this.#file = join(stateDir, FILE)
    this.#content = readStateFile<KnownClusterFile>(
      this.#file,
      ({ deploymentId, nodes }) => typeof deploymentId === 'string' && typeof nodes === 'object',
    )
  }

  get content(): Readonly<KnownClusterFile> | null {
    return this.#content
  }

  get nodeIds(): NodeId[] {
    return Object.keys(this.#content?.nodes ?? {}) as NodeId[]
  }

  get lockedBy(): NodeId | null {
    return this.#content?.lockedBy ?? null
  }

  get fence(): Fence | null {
    return this.#content?.fence ?? null
  }

  /** A file that is small enough for the recovery kit, under its name. */
  get excerpt(): Record<string, string> {
    if (this.#content === null) return {}
    const nodes = Object.entries(this.#content.nodes).slice(0, NODES_IN_EXCERPT)
    const short = Object.fromEntries(nodes.map(([nodeId, addrs]) => [nodeId, addrs.slice(0, 4)]))
    return { [FILE]: stateFileText({ ...this.#content, nodes: short, rosters: {}, lockedBy: null }) }
  }

  addrsOf(nodeId: NodeId): readonly string[] {
    return this.#content?.nodes[nodeId] ?? []
  }

  /** Creates the file, unless it exists. */
  begin(deploymentId: DeploymentId): void {
    if (this.#content === null) this.#save({ deploymentId, nodes: {}, isMirrored: false, rosters: {}, lockedBy: null })
  }

  /** Changes the file durably. Does nothing if there is none. */
  update(change: Partial<KnownClusterFile>): void {
    if (this.#content !== null) this.#save({ ...this.#content, ...change })
  }

  /** @param nodes the addresses of each node, or null for one that was removed */
  setNodes(nodes: Record<NodeId, readonly string[] | null>): void {
    const all = Object.entries({ ...this.#content?.nodes, ...nodes }).filter(([, addrs]) => addrs !== null)
    this.update({ nodes: Object.fromEntries(all) as KnownClusterFile['nodes'] })
  }

  remove(): void {
    rmSync(this.#file, { force: true })
    this.#content = null
  }

  #save(content: KnownClusterFile): void {
    if (JSON.stringify(content) === JSON.stringify(this.#content)) return
    writeStateFile(this.#file, content)
    this.#content = content
    this.emit('change')
  }
}
