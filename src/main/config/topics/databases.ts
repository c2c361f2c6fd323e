/**
 * Settings for the global and the regional database, which are in the embedded Postgres or on the operator's own
 * servers.
 */
import { connectionShares, defaultConnections, GRPC_CONNECTIONS, leastConnections } from '../connections.ts'
import * as form from '../values.ts'
import type { ReadSetting } from '../setting.ts'

const MAX_METADATA_COPIES = 16

/** The largest allowed value of ANVIL_DATABASE_CONNECTIONS. Postgres does not work well with more connections. */
const MAX_DATABASE_CONNECTIONS = 10_000
const DAY_SECS = 86_400

export function databaseSettings(setting: ReadSetting, gatewayThreads: number) {
  return {
    globalDatabaseUrl: setting<string | null>('GLOBAL_DATABASE_URL', {
      group: 'Databases',
      shared: true,
      meaning:
        'Your own Postgres 18 for tenants, apps and buckets. ' +
        'Add `?sslmode=require&channel_binding=require` if it is on another host.',
      shown: 'the embedded Postgres',
      read: form.databaseUrl,
      unset: null,
      secret: true,
      requiredWithServers: 'a Postgres URL, since REGIONAL_DATABASE_URL is set (or neither, for the embedded Postgres)',
    }),
    regionalDatabaseUrl: setting<string | null>('REGIONAL_DATABASE_URL', {
      group: 'Databases',
      shared: true,
      meaning:
        'Your own Postgres 18 for the objects of this region. Both URLs may name several servers, ' +
        'separated by commas: Anvil finds the primary.',
      shown: 'the embedded Postgres',
      read: form.databaseUrl,
      unset: null,
      secret: true,
      requiredWithServers: 'a Postgres URL, since GLOBAL_DATABASE_URL is set (or neither, for the embedded Postgres)',
    }),
    region: setting('REGION', {
      group: 'Databases',
      critical: true,
      shared: true,
      meaning: 'The name of this region. Clients sign their requests for it. With `local`, they may sign for any name.',
      shown: 'local',
      read: form.regionName,
      unset: 'local',
      requiredWithServers: "the name of this node's region, such as eu-west-1",
    }),
    databaseConnections: connectionShares(
      setting('ANVIL_DATABASE_CONNECTIONS', {
        group: 'Databases',
        meaning:
          'Most connections of this node to both databases together. Idle ones are closed. ' +
          `Calls for objects over gRPC open up to ${GRPC_CONNECTIONS} more. ` +
          'Your own Postgres must accept those of all nodes (`max_connections`), and some more for you.',
        shown: 'depends on ANVIL_GATEWAY_THREADS: 25, 34, 55 …',
        read: (text) => form.integer(text, leastConnections(gatewayThreads), MAX_DATABASE_CONNECTIONS),
        unset: defaultConnections(gatewayThreads),
      }),
      gatewayThreads,
    ),
    metadataCacheTtlMs: setting('METADATA_CACHE_TTL_SECS', {
      group: 'Databases',
      shared: true,
      meaning:
        'How long a node uses what it knows of an app or a bucket before it asks the database again. ' +
        'Changes are usually known within two seconds.',
      shown: '300',
      read: (text) => form.seconds(text, 0, DAY_SECS),
      unset: 300_000,
    }),
    /**
     * How many drives hold the metadata mirror, which is the copy of Postgres (its log and backups). null
     * means automatic: one more than the number of drives that may fail without data loss.
     */
    metadataCopies: setting<number | null>('ANVIL_METADATA_COPIES', {
      group: 'Databases',
      critical: true,
      shared: true,
      meaning:
        'How many drives hold the log of the metadata mirror. In a cluster, they are on as many hosts as possible. ' +
        'With 0, there is no mirror.',
      shown: 'one more than the drives that may be lost',
      read: (text) => (text === 'auto' ? { value: null } : form.integer(text, 0, MAX_METADATA_COPIES)),
      unset: null,
    }),
    standbys: setting('ANVIL_STANDBYS', {
      group: 'Databases',
      shared: true,
      meaning:
        'How many other hosts keep a standby of the embedded Postgres, to take it over when its host stops or is lost. ' +
        'With mirrored servers of your own, so many hosts keep a standby for a fast restore. ' +
        'With 0, this host keeps no standby, and if it runs the database, there is neither a handover at its stop nor a failover.',
      shown: '2',
      read: (text) => form.integer(text, 0, 2),
      unset: 2,
    }),
    undeleteMs: setting('ANVIL_UNDELETE_SECS', {
      group: 'Databases',
      critical: true,
      shared: true,
      meaning: 'How far back the metadata mirror can restore. Deleted data stays on the drives for this time.',
      shown: '3600 (1 hour)',
      read: (text) => form.seconds(text, 0, 30 * DAY_SECS),
      unset: 3_600_000,
    }),
    replayCheckMs: setting('ANVIL_REPLAY_CHECK_SECS', {
      group: 'Databases',
      shared: true,
      meaning: 'How often a node tests a restore from the metadata mirror, in its state folder. With 0, it never does.',
      shown: '86400 (1 day)',
      read: (text) => form.seconds(text, 0, 30 * DAY_SECS),
      unset: DAY_SECS * 1000,
    }),
  }
}
