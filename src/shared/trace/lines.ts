/** The live trace of requests: what a reader asks for, and what it gets. Nodes send these types to each other as JSON. */

/** A request is shown if it passes all of these. '', false and 0 let every request pass. */
export interface TraceFilter {
  bucket: string
  /** The name of a user or role, alone or as `tenant/name`. */
  user: string
  /** Only requests with an error, or whose answer was cut. */
  errors: boolean
  slowerThanMs: number
}

/** Asks for the lines since the reader's last call. The first call begins the trace. */
export interface TraceRequest {
  /** A random id that the reader keeps for all its calls. */
  readerId: string
  filter: TraceFilter
}

/** Where a request spent its time. The parts add up to its duration. */
export interface TimeSpent {
  /** Waiting for the databases. */
  metadataMs: number
  /** Until the last byte of the request had arrived. Busy drives slow the client down, and so add to this too. */
  receiveMs: number
  /** The node's own work, and waiting for the drives of all nodes. */
  storageMs: number
  /** Waiting for the client to take the answer. */
  sendMs: number
}

/** One request that has ended. It has no secret. A text that does not apply is ''. */
export interface TraceLine {
  host: string
  nodeId: string
  requestId: string
  startedMs: number
  durationMs: number
  /** When the answer began, counted from the start. 0 if that is not known. */
  firstByteMs: number
  /** null if the request began before the trace. */
  spent: TimeSpent | null
  operation: string
  method: string
  /** As the client has sent it, so it is percent-encoded. */
  path: string
  /** Only the parameters that are known to be harmless. */
  query: string
  bucket: string
  key: string
  tenant: string
  user: string
  client: string
  userAgent: string
  /** 0 if no answer was sent. */
  status: number
  /** The code of S3's error. */
  error: string
  /** Whether the connection ended before the answer was complete. */
  aborted: boolean
  receivedBytes: number
  sentBytes: number
}

export interface TraceLines {
  lines: TraceLine[]
  /** How many more requests have passed the filter, and found no room. */
  dropped: number
}

export interface TracedNode {
  nodeId: string
  host: string
  /** Why the node is not heard, or ''. */
  problem: string
  /** Whether the node began to trace for this reader only with this call. */
  isNew: boolean
}

/** The answer of a whole region. */
export interface TraceBatch extends TraceLines {
  nodes: TracedNode[]
}

/** Formats the parts of the time as in `metadata 2.1 ms, storage 14 ms`. Parts that round to zero are left out. */
export const spentText = ({ metadataMs, receiveMs, storageMs, sendMs }: TimeSpent): string =>
  Object.entries({ metadata: metadataMs, receive: receiveMs, storage: storageMs, send: sendMs })
    .filter(([, ms]) => ms >= 0.05)
    .map(([name, ms]) => `${name} ${msText(ms)}`)
    .join(', ')

export const msText = (ms: number): string => `${ms.toFixed(ms < 10 && !Number.isInteger(ms) ? 1 : 0)} ms`
