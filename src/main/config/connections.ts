/** Divides the database connections of a process among its threads. */
import { DATABASE_CONNECTIONS, DEFAULT_DATABASE_CONNECTIONS, DIRECTORY_CONNECTIONS } from '../../shared/limits.ts'

export interface DatabaseConnections {
  /** The most connections that the process opens, to both databases together. */
  total: number
  main: number
  /** The most connections that each gateway thread opens. */
  gateway: number
}

const { background, lease, ...ofRequests } = DATABASE_CONNECTIONS
const purposes = Object.values(ofRequests)

/** The most database connections that one gateway thread can use, to the global and the regional database together. */
const GATEWAY = DIRECTORY_CONNECTIONS + purposes.reduce((sum, one) => sum + one)
/**
 * The fewest database connections that a gateway thread needs: one for each kind of query, plus a second one for
 * writes. With the second one, a write that waits for a lock does not block other writes.
 */
const LEAST_GATEWAY = DIRECTORY_CONNECTIONS + purposes.length + 1
/**
 * The most database connections that the main thread can use if there are no gateway threads. It then serves the S3
 * requests itself, in addition to its background work.
 */
const MAIN_WITH_GATEWAY = GATEWAY + background + lease
/**
 * How many database connections the main thread gets if gateway threads serve the S3 requests. It gets
 * DIRECTORY_CONNECTIONS to the global database. To the regional database, it gets one for each kind of query in
 * DATABASE_CONNECTIONS, and a second one for three of them: `write`, `requests` and `background`.
 */
const MAIN = DIRECTORY_CONNECTIONS + Object.keys(DATABASE_CONNECTIONS).length + 3

/** The gRPC thread opens these connections beside the others, and only while it serves buckets and objects. */
export const GRPC_CONNECTIONS = LEAST_GATEWAY

export const leastConnections = (gatewayThreads: number): number => MAIN + LEAST_GATEWAY * gatewayThreads

export const defaultConnections = (gatewayThreads: number): number =>
  gatewayThreads === 0
    ? MAIN_WITH_GATEWAY
    : Math.max(
        leastConnections(gatewayThreads),
        Math.min(MAIN + GATEWAY * gatewayThreads, DEFAULT_DATABASE_CONNECTIONS),
      )

export const connectionShares = (total: number, gatewayThreads: number): DatabaseConnections =>
  gatewayThreads === 0
    ? { total, main: total, gateway: 0 }
    : { total, main: MAIN, gateway: Math.floor((total - MAIN) / gatewayThreads) }
