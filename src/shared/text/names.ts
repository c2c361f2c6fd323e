/** The names by which people know nodes and drives: `host3` and `host3:/mnt/a`. */
import { AdminError } from '../admin-error.ts'
import { rewrite } from './command.ts'

export interface NamedNode {
  nodeId: string
  /** '' for a node of an earlier version. */
  hostName: string
  isRemoved?: boolean
}

export interface NamedDrive {
  driveId: string
  nodeId: string
  path: string
  state: string
}

/** Nodes with the same host name are told apart by so many characters from the end of their ids. */
const SUFFIX_LENGTH = 6
const NODE_ID = /\b12D3Koo\w{45}\b/g
/** Messages often add the path to the id. */
const DRIVE_ID = /\b([\da-f]{32})\b(?: \((\/[^()]*)\))?/g

export class Names {
  readonly nodes: readonly NamedNode[]
  readonly #drives: ReadonlyMap<string, NamedDrive>
  readonly #names = new Map<string, string>()

  constructor(nodes: readonly NamedNode[], drives: readonly NamedDrive[] = []) {
    this.nodes = nodes
    this.#drives = new Map(drives.map((drive) => [drive.driveId, drive]))
    for (const [hostName, same] of Map.groupBy(nodes, (node) => node.hostName)) {
      if (hostName === '') continue
      const present = same.filter(({ isRemoved }) => isRemoved !== true)
      const plain = same.length === 1 ? same[0] : present.length === 1 ? present[0] : undefined
      for (const node of same) this.#names.set(node.nodeId, node === plain ? hostName : suffixed(node))
    }
  }

  /** Returns the id if the node has no name. */
  node(nodeId: string): string {
    return this.#names.get(nodeId) ?? nodeId
  }

  /** Returns the id if the drive is not known. */
  drive(driveId: string): string {
    const drive = this.#drives.get(driveId)
    return drive === undefined ? driveId : `${this.node(drive.nodeId)}:${drive.path}`
  }

  /** Replaces the ids in a message with names. Its commands keep the ids, which need no quotes and are never ambiguous. */
  inText(text: string): string {
    return rewrite(text, { sentence: (sentence) => this.#inSentence(sentence) })
  }

  /** A drive that was given up keeps its id, because its path may be reused. */
  #inSentence(text: string): string {
    return text
      .replace(DRIVE_ID, (all, driveId: string, path: string | undefined) => {
        const drive = this.#drives.get(driveId)
        if (drive === undefined || (path !== undefined && path !== drive.path)) return all
        return drive.state === 'lost' ? `${this.drive(driveId)} (${driveId})` : this.drive(driveId)
      })
      .replace(NODE_ID, (nodeId) => this.node(nodeId))
  }

  /**
   * Returns the id of the node with this name or id.
   * @param isRemoved whether a removed node is meant, if a removed and a present one have the name
   * @throws AdminError if there is no such node, or more than one
   */
  findNode(name: string, isRemoved = false): string {
    const found = this.#nodesCalled(name)
    const meant = found.filter((node) => (node.isRemoved === true) === isRemoved)
    const [first, ...more] = meant.length > 0 ? meant : found
    if (first === undefined)
      throw new AdminError(`there is no node ${name}: \`anvil admin node list\` shows all of them`)
    if (more.length > 0)
      throw new AdminError(`several nodes are called ${name}: name one of ${[first, ...more].map(suffixed).join(', ')}`)
    return first.nodeId
  }

  /**
   * Returns the id of the drive that `host:/path` names, or null if the text has another form.
   * @param isLost whether a drive is meant that was given up
   * @throws AdminError if there is no such drive, or more than one
   */
  findDrive(name: string, isLost = false): string | null {
    const [, host, path] = /^([^/:]+):(\/.*?)\/*$/s.exec(name) ?? []
    if (host === undefined) return null
    const nodes = new Set(this.#nodesCalled(host).map(({ nodeId }) => nodeId))
    const found = [...this.#drives.values()].filter((drive) => nodes.has(drive.nodeId) && drive.path === path)
    const meant = found.filter(({ state }) => (state === 'lost') === isLost)
    const ids = (meant.length > 0 ? meant : found).map(({ driveId }) => driveId)
    if (ids.length === 0)
      throw new AdminError(
        `there is no drive ${name}: \`anvil admin drive list\` shows all of them. ` +
          `If its disk has moved to another host, run this command on ${host}`,
      )
    if (ids.length > 1) throw new AdminError(`several drives are called ${name}: name one of ${ids.join(', ')}`)
    return ids[0]!
  }

  /** Host names are compared without their case, as in DNS. */
  #nodesCalled(name: string): NamedNode[] {
    return this.nodes.filter(
      (node) =>
        node.nodeId === name ||
        (node.hostName !== '' && (node.hostName.toLowerCase() === name.toLowerCase() || suffixed(node) === name)),
    )
  }
}

const suffixed = ({ nodeId, hostName }: NamedNode): string => `${hostName}#${nodeId.slice(-SUFFIX_LENGTH)}`
