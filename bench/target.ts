/** What is measured: a server with its credentials and the processes whose CPU counts. */
import { readFileSync } from 'node:fs'
import type { Connection } from '../src/main/s3/client.ts'
import type { Credentials } from '../test/support/sigv4.ts'
import type { NetworkCount, ThreadUse } from './processes.ts'

/** A self-signed certificate. */
export interface Certificate {
  certFile: string
  keyFile: string
}

export interface Target {
  name: string
  /** @default loopback */
  host?: string
  port: number
  credentials: Credentials
  /** @default the server uses no TLS */
  certificate?: Certificate | undefined
  /** The server process itself. */
  pid(): number
  /** All processes of the server, with its database. @default the server process */
  processes?(): number[]
  /** The folders in which it stores anything. */
  folders?: readonly string[]
  /** Those with the bytes of objects. @default all folders */
  drives?: readonly string[]
  /** The round trips to Postgres so far, of the node that clients talk to. */
  roundTrips?(): Promise<number>
  /** CPU seconds so far: of the server, and of its database processes. */
  cpu(): { server: number; database: number }
  /** The threads of each node. */
  threads?(): ThreadUse[][]
  /** What went over the network between hosts so far. */
  network?(): NetworkCount
  /** Ends it and removes its data. */
  stop(): Promise<void>
}

export const connectionTo = ({ host = '127.0.0.1', port, credentials, certificate }: Target): Connection => ({
  endpoint: `${certificate === undefined ? 'http' : 'https'}://${host}:${port}`,
  region: 'us-east-1',
  accessKey: credentials.accessKeyId,
  secretKey: credentials.secretAccessKey,
  ca: certificate && readFileSync(certificate.certFile, 'utf8'),
})
