/**
 * Copies the write-ahead log (WAL) of Postgres servers to the drives of this node. For Postgres the addon is a
 * synchronous standby. The drives can hold the logs of several servers, each under a number of its own.
 */

/** A position in the WAL, in bytes. Each restore and each failover starts a new timeline. */
export interface WalPlace {
  timeline: number
  position: number
}

export interface LogPlace extends WalPlace {
  log: number
}

export interface WalTls {
  /** The one certificate that the server may show, in DER. */
  certificate: Uint8Array
  /** The certificate's SubjectPublicKeyInfo, in DER. */
  publicKey: Uint8Array
  /** The certificate's hash for SCRAM's channel binding. */
  channelBinding?: Uint8Array
}

export interface WalStart {
  log: number
  /** A host, or the folder of a Unix socket. */
  host: string
  port: number
  /** Without it, there is no TLS. */
  tls?: WalTls
  user: string
  password: string
  /** The name of the replication slot. The same name is used in Postgres' `synchronous_standby_names`. */
  slot: string
  /** With this, the log of any other server is refused. */
  expected?: { systemId: string; timeline: number }
  /** The start of the newest base backup. Drives without the log begin there, if the server still has that part. */
  backup?: WalPlace
  /**
   * The server must have all WAL that the drives hold of this timeline and later ones. Without this, it may have left
   * some behind at a fork, as a restore does on purpose.
   */
  continuesTimeline?: number
}

export interface WalStatus {
  /** Why the WAL cannot be copied to the drives, or '' if copying works. */
  error: string
  timeline: number
  /** The WAL before this position has been received. */
  position: number
  /** Drives that hold the WAL, each from `since` on. If there are none, only Postgres' own disk has the commits. */
  copies: { driveId: string; since: number }[]
  /** The position from which the drives hold the WAL without a gap. */
  wholeSince: number
}

export interface NativeWal {
  /**
   * Sets the drives of this process that may hold a log, best first, and the wanted number of copies.
   * @param confirmsUnstored whether WAL that no drive takes is confirmed all the same. Otherwise the stream ends
   */
  setWalDrives(log: number, candidates: string[], wanted: number, confirmsUnstored: boolean): void
  /** Copies the WAL until `stopWal`. Connects again when the connection is lost. */
  startWal(options: WalStart): void
  /** When this resolves, nothing more is confirmed to the server. */
  stopWal(log: number): Promise<void>
  walStatus(log: number): WalStatus
  /** Removes all WAL from the drives, except that from one of these places on. */
  trimWal(kept: LogPlace[]): Promise<void>
  /**
   * Resolves with the end of each timeline of each log on the open drives.
   * @param from lists only the rest of this log
   */
  listWal(from?: LogPlace | null): Promise<LogPlace[]>
  /** Reads some megabytes of a log from the open drives. It stops at a gap, so the result may be empty. */
  readWal(from: LogPlace): Promise<Buffer>
}
