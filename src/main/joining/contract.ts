/** What a new host and the node that has invited it say to each other, as JSON. The transport proves both identities. */
import type { NodeId } from '../../shared/ids.ts'
import type { Place } from '../config/metadata-place.ts'

export interface JoinRequest {
  /** `ask` gets the welcome. `enter` registers the new node, after it has found that it can use the welcome. */
  step: 'ask' | 'enter'
  /** In hex. */
  secret: string
  addrs: string[]
  grpcAddr: string
  zone: string
  version: string
  /** Earlier versions do not know the primary's lease. */
  obeysLease?: boolean
}

export interface Welcome {
  /** The secrets, and the other settings that are the same on every node. */
  settings: Record<string, string>
  place: Place
  nodes: Record<NodeId, readonly string[]>
}

export type JoinResponse = { welcome: Welcome } | { refusal: string }

export const INVITATION = { validMs: 3_600_000, maxValidMs: 365 * 86_400_000, maxUses: 10_000 }

export interface Invitation {
  token: string
  expiresMs: number
  uses: number
  /** What to run on the new host. */
  command: string
  dockerCommand: string
  /** The ports to open, each with its purpose. */
  ports: string[]
  warnings: string[]
}
