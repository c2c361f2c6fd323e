/** Divides the database connections of a process among its threads. */
import { DATABASE_CONNECTIONS, DEFAULT_DATABASE_CONNECTIONS, DIRECTORY_CONNECTIONS } from '../../shared/limits.ts'

export interface DatabaseConnections {
  /** Most connections of the process, to both databases together. */
  total: number
  main: number
  /** The connections of each gateway thread. */
  gateway: number
}

const { background, lease, ...ofRequests } = DATABASE_CONNECTIONS
const purposes = Object.values(ofRequests)

/** The most connections that a gateway thread can use. */
const GATEWAY = DIRECTORY_CONNECTIONS + purposes.reduce((sum, one) => sum + one)
/**
 * The least for a gateway thread: one for each purpose and a second one for writes, so that one that waits for a lock
 * stops no others.
 */
const LEAST_GATEWAY = DIRECTORY_CONNECTIONS + purposes.length + 1
/** The most connections that the main thread can use if it also serves requests. */
const ALONE = GATEWAY + background + lease
/**
 * For a main thread that leaves requests to others: one for each purpose, and a second one for writes, requests and
 * background work.
 */
const MAIN = DIRECTORY_CONNECTIONS + Object.keys(DATABASE_CONNECTIONS).length + 3

export const leastConnections = (gatewayThreads: number): number => MAIN + LEAST_GATEWAY * gatewayThreads

export const defaultConnections = (gatewayThreads: number): number =>
  gatewayThreads === 0
    ? ALONE
    : Math.max(
        leastConnections(gatewayThreads),
        Math.min(MAIN + GATEWAY * gatewayThreads, DEFAULT_DATABASE_CONNECTIONS),
      )

export const connectionShares = (total: number, gatewayThreads: number): DatabaseConnections =>
  gatewayThreads === 0
    ? { total, main: total, gateway: 0 }
    : { total, main: MAIN, gateway: Math.floor((total - MAIN) / gatewayThreads) }
