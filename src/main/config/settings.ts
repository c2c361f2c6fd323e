/**
 * Config: the settings of a node, from its environment.
 *
 * Each setting is defined once, in this file: its variable, what it does, its default and how its text is read. The
 * type `Config` follows from the definitions, and so does docs/reference/settings.md. load.ts reads them all, values.ts
 * has the forms that texts may have, and load-node-config.ts adds the secrets that a node keeps in its state folder.
 *
 * Rules, tested in load.test.ts:
 * - Every mistake is told at once, a line each: what the text was, and what it must be.
 * - No message repeats a secret. Each secret can come from a file.
 * - An ANVIL_* variable that no setting reads is a warning: it is likely misspelt.
 * - The same environment and host give the same settings. What depends on the host comes from `PlatformFacts`.
 *
 * To add a setting: one entry in the object that `readSettings` returns, then `npm run generate:reference`. Units stand
 * last in its name (`undeleteMs`). `Config` holds secrets: never log it.
 */
import { join, resolve } from 'node:path'
import { OBJECT_OWNERSHIPS, type ObjectOwnership } from '../../shared/s3/acl.ts'
import {
  DEFAULT_CLIENT_CONNECTIONS,
  DEFAULT_MIN_BODY_BYTES_PER_SEC,
  MAX_DRIVES_PER_NODE,
  MIB,
} from '../../shared/limits.ts'
import type { NotificationTarget } from '../../shared/s3/notification-target.ts'
import type { OidcClient } from '../../shared/oidc-client.ts'
import type { GeneratedSecrets } from '../secrets/generated.ts'
import { publicAddrsOf, publicUrlOf } from './addresses.ts'
import { connectionShares, defaultConnections, leastConnections } from './connections.ts'
import * as folders from './folders.ts'
import type { PlatformFacts } from './platform.ts'
import * as form from './values.ts'
import type { Read } from './values.ts'

/** The sections of docs/reference/settings.md, in their order. */
export const GROUPS = [
  'Start',
  'Drives',
  'Network',
  'Databases',
  'Security',
  'Limits',
  'Tuning',
  'Background work',
  'Traces',
] as const

export interface Setting<T> {
  group: (typeof GROUPS)[number]
  /** What it does, in one plain sentence or two. */
  meaning: string
  /** The default, as people read it. */
  shown: string
  /** The value of a text, or what the text must be instead. */
  read: (text: string) => Read<T>
  /** The value if the variable is not set. */
  unset: NoInfer<T>
  /** No message repeats the value. The value can also come from a file that `VARIABLE_FILE` names (secret-file.ts). */
  secret?: true
  /** With Postgres servers of the operator's own there is no default. This says what the variable must be. */
  requiredWithServers?: string
  /** Another variable that must be set if this one is. */
  together?: string
}

/** Called once for each setting: reads it from an environment, or collects it for docs/reference/settings.md. */
export type ReadSetting = <T>(variable: string, setting: Setting<T>) => T

const MIN_MEMORY_BYTES = 64 * MIB
const MAX_THREADS = 256
/** More than any Postgres works well with. */
const MAX_DATABASE_CONNECTIONS = 10_000
const DAY_SECS = 86_400
const SAMPLERS = [
  'always_on',
  'always_off',
  'traceidratio',
  'parentbased_always_on',
  'parentbased_always_off',
  'parentbased_traceidratio',
] as const

/**
 * @param generated the secrets that the embedded default uses where the environment gives none
 * @returns the settings of one node. Secrets are in here: never log this object.
 */
export function readSettings(setting: ReadSetting, facts: PlatformFacts, generated: GeneratedSecrets) {
  const path = (text: string): string => resolve(facts.workingDir, text)
  const readableFile = (text: string): Read<string | null> =>
    facts.readable(path(text)) ? { value: path(text) } : { must: 'a PEM file that this process can read' }
  const defaults = threadDefaults(facts.cores)
  // The other half is for the node itself: each upload and each read may have a file open.
  const mostConnections = Math.max(1, Math.floor(facts.openFiles / 2))

  // First the settings that the defaults of others depend on.
  const stateDir = setting('ANVIL_STATE_DIR', {
    group: 'Start',
    meaning: "The folder for the node's key, the generated secrets and the embedded Postgres.",
    shown: './anvil-data',
    read: (text) => folders.stateDir(text, facts),
    unset: path('anvil-data'),
  })
  const grpc = setting('GRPC_BIND_ADDR', {
    group: 'Network',
    meaning: 'Where gRPC listens.',
    shown: '0.0.0.0:50051',
    read: form.hostPort,
    unset: { host: '0.0.0.0', port: 50051 },
  })
  const quicBindAddr = setting('QUIC_BIND_ADDR', {
    group: 'Network',
    meaning:
      'The UDP port for the other nodes of the cluster, as a multiaddr. `/ip6/::/udp/7443/quic-v1` listens on IPv4 and IPv6.',
    shown: '/ip4/0.0.0.0/udp/7443/quic-v1',
    read: (text) => form.multiaddr(text, 'bind'),
    unset: '/ip4/0.0.0.0/udp/7443/quic-v1',
  })
  const certFile = setting('ANVIL_TLS_CERT_FILE', {
    group: 'Security',
    meaning: 'The certificate for S3, the console and gRPC, a PEM file. Anvil notices a new file without a restart.',
    shown: 'no TLS',
    read: readableFile,
    unset: null,
    together: 'ANVIL_TLS_KEY_FILE',
  })
  const keyFile = setting('ANVIL_TLS_KEY_FILE', {
    group: 'Security',
    meaning: 'The private key of the certificate, a PEM file.',
    shown: 'no TLS',
    read: readableFile,
    unset: null,
    together: 'ANVIL_TLS_CERT_FILE',
  })
  const tls = certFile !== null && keyFile !== null ? { certFile, keyFile } : null
  const oidcClients = setting<OidcClient[]>('ANVIL_OIDC_CLIENTS', {
    group: 'Security',
    meaning:
      'Sign-in to the console with OpenID Connect: the issuer URLs of the providers with your client and its secret, separated by commas, such as `https://CLIENT:SECRET@id.example.org/realms/main` ([iam](iam.md)). The same on every node.',
    shown: 'none',
    read: (text) => form.listOf(text, form.oidcClient),
    unset: [],
    secret: true,
  })
  const gatewayThreads = setting('ANVIL_GATEWAY_THREADS', {
    group: 'Tuning',
    meaning: 'Threads that serve S3 requests. With 0, the main thread does it.',
    shown: 'half of the cores, at most 16; 0 on one or two cores',
    read: (text) => form.integer(text, 0, MAX_THREADS),
    unset: defaults.gatewayThreads,
  })

  const collector = setting<string | null>('OTEL_EXPORTER_OTLP_ENDPOINT', {
    group: 'Traces',
    meaning:
      'The OpenTelemetry collector that gets [traces](../operate/monitoring.md#traces) of requests, such as `http://collector:4318`.',
    shown: 'no traces',
    read: form.collectorUrl,
    unset: null,
  })
  const sampler = setting<(typeof SAMPLERS)[number]>('OTEL_TRACES_SAMPLER', {
    group: 'Traces',
    meaning:
      'Which requests are traced: `always_on`, `always_off` or `traceidratio`. With `parentbased_` in front, a client that traces its request decides.',
    shown: 'parentbased_always_on',
    read: (text) => form.oneOf(text, SAMPLERS),
    unset: 'parentbased_always_on',
  })
  const ratio = setting('OTEL_TRACES_SAMPLER_ARG', {
    group: 'Traces',
    meaning: 'The share of requests that `traceidratio` takes, from 0 to 1.',
    shown: '1',
    read: form.share,
    unset: 1,
  })
  const noTracing = setting('OTEL_SDK_DISABLED', {
    group: 'Traces',
    meaning: 'Turns traces off.',
    shown: 'false',
    read: form.boolean,
    unset: false,
  })
  /** null: requests are not traced. */
  const tracing =
    collector === null || noTracing
      ? null
      : {
          share: sampler.endsWith('always_on') ? 1 : sampler.endsWith('always_off') ? 0 : ratio,
          followsClient: sampler.startsWith('parentbased_'),
        }

  return {
    stateDir,
    // An access key is not secret. But people often keep it in a file beside its secret key, and `secret` allows that.
    bootstrapAccessKey: setting<string | null>('ANVIL_BOOTSTRAP_ACCESS_KEY', {
      group: 'Start',
      meaning: 'The access key of the first app, which may do everything.',
      shown: 'generated',
      read: form.accessKey,
      unset: null,
      secret: true,
      together: 'ANVIL_BOOTSTRAP_SECRET_KEY',
    }),
    bootstrapSecretKey: setting<string | null>('ANVIL_BOOTSTRAP_SECRET_KEY', {
      group: 'Start',
      meaning: 'The secret key of the first app.',
      shown: 'generated, printed once',
      read: form.secretKey,
      unset: null,
      secret: true,
      together: 'ANVIL_BOOTSTRAP_ACCESS_KEY',
    }),
    bootstrapUserAccessKey: setting<string | null>('ANVIL_BOOTSTRAP_USER_ACCESS_KEY', {
      group: 'Start',
      meaning:
        'The access key of a second user, named `app`, for your programs. It is created once, together with the first app.',
      shown: 'no such user',
      read: form.accessKey,
      unset: null,
      secret: true,
      together: 'ANVIL_BOOTSTRAP_USER_SECRET_KEY',
    }),
    bootstrapUserSecretKey: setting<string | null>('ANVIL_BOOTSTRAP_USER_SECRET_KEY', {
      group: 'Start',
      meaning: 'The secret key of that user.',
      shown: 'no such user',
      read: form.secretKey,
      unset: null,
      secret: true,
      together: 'ANVIL_BOOTSTRAP_USER_POLICY',
    }),
    bootstrapUserPolicy: setting<string | null>('ANVIL_BOOTSTRAP_USER_POLICY', {
      group: 'Start',
      meaning: 'What that user may do: an [IAM policy](iam.md), as JSON.',
      shown: 'no such user',
      read: (text) => ({ value: text }),
      unset: null,
      secret: true,
      together: 'ANVIL_BOOTSTRAP_USER_ACCESS_KEY',
    }),
    bootstrapBuckets: setting('ANVIL_BOOTSTRAP_BUCKETS', {
      group: 'Start',
      meaning:
        'Buckets that the node creates if they are missing when it starts, separated by commas. With `photos:download`, anybody may read and list the new bucket `photos` without keys.',
      shown: 'none',
      read: (text) => form.listOf(text, form.firstBucket),
      unset: [],
    }),
    rustLog: setting('RUST_LOG', {
      group: 'Start',
      meaning: 'The level of the log: error, warn, info, debug or trace.',
      shown: 'info',
      read: (text) => ({ value: text }),
      unset: 'info',
    }),

    dataDirs: setting('ANVIL_DATA_DIRS', {
      group: 'Drives',
      meaning:
        'Folders for the data, separated by commas, each on a drive of its own. ' +
        '`~/` and ranges such as `/mnt/d{1...4}` are expanded. ' +
        'With `none`, the node keeps no data and serves what lies on the other nodes.',
      shown: '`drive1` in ANVIL_STATE_DIR',
      read: (text) => folders.dataDirs(text, stateDir, facts),
      unset: [join(stateDir, 'drive1')],
    }),
    zone: setting('ANVIL_ZONE', {
      group: 'Drives',
      meaning:
        'The rack or room of this host. Anvil spreads each object over several zones, so that a whole zone may fail if there are enough of them.',
      shown: 'none',
      read: form.zone,
      unset: '',
    }),
    erasureCode: setting('ANVIL_ERASURE_CODE', {
      group: 'Drives',
      meaning:
        'The erasure code as `K+M`: K data shards and M parity shards. `auto` chooses it by the number of drives.',
      shown: 'auto',
      read: form.erasureCode,
      unset: 'auto',
    }),
    allowUnprotectedWrites: setting('ANVIL_ALLOW_UNPROTECTED_WRITES', {
      group: 'Drives',
      meaning: 'Accept writes even when so few drives answer that losing one more would lose the object.',
      shown: 'false',
      read: form.boolean,
      unset: false,
    }),

    http: setting('HTTP_BIND_ADDR', {
      group: 'Network',
      meaning: 'Where the S3 endpoint listens.',
      shown: '0.0.0.0:9000',
      read: form.hostPort,
      unset: { host: '0.0.0.0', port: 9000 },
    }),
    console: setting<{ host: string; port: number } | null>('ANVIL_CONSOLE_BIND_ADDR', {
      group: 'Network',
      meaning: 'Where the [console](../use/console.md) listens. With `none`, there is no console on this node.',
      shown: '127.0.0.1:9001',
      read: (text) => (text === 'none' ? { value: null } : form.hostPort(text)),
      unset: { host: '127.0.0.1', port: 9001 },
    }),
    iam: setting<{ host: string; port: number } | null>('PUBLIC_IAM_ADDR', {
      group: 'Network',
      meaning:
        'A port of its own for IAM, such as `10.0.0.5:9002`. The S3 endpoint then has no IAM, only STS ([iam](iam.md#a-port-of-its-own)).',
      shown: 'the S3 endpoint has IAM',
      read: form.hostPort,
      unset: null,
    }),
    s3Domain: setting<string | null>('ANVIL_S3_DOMAIN', {
      group: 'Network',
      meaning:
        'The domain for virtual-host style addresses: with `s3.example.org`, a bucket is also served at `BUCKET.s3.example.org`.',
      shown: 'path style only',
      read: form.domain,
      unset: null,
    }),
    websiteDomain: setting<string | null>('ANVIL_WEBSITE_DOMAIN', {
      group: 'Network',
      meaning:
        'The domain for buckets that are websites: with `web.example.org`, visitors find them at `BUCKET.web.example.org` ([websites](../use/websites.md)).',
      shown: 'no websites',
      read: form.domain,
      unset: null,
    }),
    defaultObjectOwnership: setting<ObjectOwnership>('ANVIL_DEFAULT_OBJECT_OWNERSHIP', {
      group: 'Security',
      meaning:
        'The ownership of new buckets. With `ObjectWriter` or `BucketOwnerPreferred`, they have ACLs ([access](../use/access.md)). Set it if your clients send ACLs.',
      shown: 'BucketOwnerEnforced',
      read: (text) => form.oneOf(text, OBJECT_OWNERSHIPS),
      unset: 'BucketOwnerEnforced',
    }),
    trustedProxies: setting('ANVIL_TRUSTED_PROXIES', {
      group: 'Network',
      meaning:
        'Addresses and networks of the proxies in front of the S3 endpoint, separated by commas ([proxies](../operate/proxies.md)).',
      shown: 'none',
      read: (text) => form.listOf(text, form.network),
      unset: [],
    }),
    grpc,
    oidcClients,
    oidcIssuers: [
      ...new Set([
        ...setting('ANVIL_OIDC_ISSUERS', {
          group: 'Security',
          meaning:
            'OpenID Connect providers whose tokens tenants may accept for roles: their issuer URLs, separated by commas, such as `https://id.example.org/realms/main` ([iam](iam.md)). The same on every node.',
          shown: 'none',
          read: (text) => form.listOf(text, form.issuerUrl),
          unset: [],
        }),
        ...oidcClients.map(({ issuer }) => issuer),
      ]),
    ],
    notificationTargets: notificationTargets(setting),
    publicGrpcAddr: setting('PUBLIC_GRPC_ADDR', {
      group: 'Network',
      meaning: 'The URL at which others reach gRPC.',
      shown: 'the address of this host',
      read: form.webUrl,
      unset: publicUrlOf(grpc, tls !== null, facts),
    }),
    quicBindAddr,
    publicAddrs: setting('PUBLIC_ADDRS', {
      group: 'Network',
      meaning: 'The multiaddrs at which the other nodes reach this one, separated by commas.',
      shown: 'the addresses of this host',
      read: (text) => form.listOf(text, (item) => form.multiaddr(item, 'dial')),
      unset: publicAddrsOf(quicBindAddr, facts),
    }),
    bootstrapAddrs: setting('BOOTSTRAP_ADDRS', {
      group: 'Network',
      meaning:
        'Multiaddrs of nodes to join (/ip4, /ip6, /dns, /dns4, /dns6), with or without `/p2p/ID`. `/dnsaddr/NAME` stands for those that the TXT records of `_dnsaddr.NAME` list.',
      shown: 'none; the nodes in the database are always tried',
      read: (text) => form.listOf(text, form.bootstrapAddr),
      unset: [],
    }),
    mdns: setting('ENABLE_MDNS', {
      group: 'Network',
      meaning: 'Search for nodes on the local network (IPv4, private addresses only).',
      shown: 'true',
      read: form.boolean,
      unset: true,
    }),
    metrics: setting('ANVIL_METRICS_BIND_ADDR', {
      group: 'Network',
      meaning: 'Where Prometheus finds `/metrics`.',
      shown: '127.0.0.1:9090',
      read: form.hostPort,
      unset: { host: '127.0.0.1', port: 9090 },
    }),

    globalDatabaseUrl: setting<string | null>('GLOBAL_DATABASE_URL', {
      group: 'Databases',
      meaning:
        'Your own Postgres 18 for tenants, apps and buckets. Add `?sslmode=require&channel_binding=require` if it is on another host.',
      shown: 'the embedded Postgres',
      read: form.databaseUrl,
      unset: null,
      secret: true,
      requiredWithServers: 'a Postgres URL, since REGIONAL_DATABASE_URL is set (or neither, for the embedded Postgres)',
    }),
    regionalDatabaseUrl: setting<string | null>('REGIONAL_DATABASE_URL', {
      group: 'Databases',
      meaning:
        'Your own Postgres 18 for the objects of this region. Both URLs may name several servers, separated by commas: Anvil finds the primary.',
      shown: 'the embedded Postgres',
      read: form.databaseUrl,
      unset: null,
      secret: true,
      requiredWithServers: 'a Postgres URL, since GLOBAL_DATABASE_URL is set (or neither, for the embedded Postgres)',
    }),
    region: setting('REGION', {
      group: 'Databases',
      meaning: 'The name of this region. Clients sign their requests for it.',
      shown: 'local',
      read: form.regionName,
      unset: 'local',
      requiredWithServers: "the name of this node's region, such as eu-west-1",
    }),
    databaseConnections: connectionShares(
      setting('ANVIL_DATABASE_CONNECTIONS', {
        group: 'Databases',
        meaning:
          'Most connections of this node to both databases together. Idle ones are closed. Your own Postgres must accept those of all nodes (`max_connections`), and some more for you.',
        shown: 'depends on ANVIL_GATEWAY_THREADS: 25, 34, 55 …',
        read: (text) => form.integer(text, leastConnections(gatewayThreads), MAX_DATABASE_CONNECTIONS),
        unset: defaultConnections(gatewayThreads),
      }),
      gatewayThreads,
    ),
    metadataCacheTtlMs: setting('METADATA_CACHE_TTL_SECS', {
      group: 'Databases',
      meaning:
        'How long a node uses what it knows of an app or a bucket before it asks the database again. Changes are usually known within two seconds.',
      shown: '300',
      read: (text) => form.seconds(text, 0, DAY_SECS),
      unset: 300_000,
    }),
    /** How many drives hold the log of the embedded Postgres. null: one more than may be lost. */
    metadataCopies: setting<number | null>('ANVIL_METADATA_COPIES', {
      group: 'Databases',
      meaning: "How many drives hold a copy of the embedded Postgres's log. With 0, there are no copies.",
      shown: 'one more than the drives that may be lost',
      read: (text) => (text === 'auto' ? { value: null } : form.integer(text, 0, MAX_DRIVES_PER_NODE)),
      unset: null,
    }),
    undeleteMs: setting('ANVIL_UNDELETE_SECS', {
      group: 'Databases',
      meaning: 'How far back the embedded Postgres can be restored. Deleted data stays on the drives for this time.',
      shown: '3600 (1 hour)',
      read: (text) => form.seconds(text, 0, 30 * DAY_SECS),
      unset: 3_600_000,
    }),

    tls,
    jwtSecret: setting('JWT_SECRET', {
      group: 'Security',
      meaning: 'Signs the access tokens of gRPC. The same on every node of the deployment.',
      shown: 'generated',
      read: form.longSecret,
      unset: generated.jwtSecret,
      secret: true,
      requiredWithServers: `a secret of at least ${form.MIN_SECRET_CHARACTERS} characters, the same on every node`,
    }),
    /** First the key that new data is wrapped with, then older ones. 32 bytes each, with their ids. */
    encryptionKeys: setting('ANVIL_SECRET_ENCRYPTION_KEY', {
      group: 'Security',
      meaning:
        'Encrypts the secrets of apps, the keys for other stores and the keys of encrypted objects: 64 hex digits, the same on every node. To change it, list the new key and then the old one, separated by a comma.',
      shown: 'generated',
      read: form.encryptionKeys,
      unset: [form.encryptionKey(generated.encryptionKey)],
      secret: true,
      requiredWithServers: '64 hex digits, the same on every node (openssl rand -hex 32)',
    }),
    clusterSecrets: setting('ANVIL_CLUSTER_SECRET', {
      group: 'Security',
      meaning:
        'Nodes prove with it that they belong to the cluster. The same on every node of a region; several, separated by commas, while it is changed.',
      shown: 'generated',
      read: form.clusterSecrets,
      unset: [generated.clusterSecret],
      secret: true,
      requiredWithServers: `a secret of at least ${form.MIN_SECRET_CHARACTERS} characters, the same on every node`,
    }),

    memoryLimitBytes: setting('ANVIL_MEMORY_LIMIT', {
      group: 'Limits',
      meaning:
        'Memory for uploads and downloads that are under way, such as `2GiB`. The process needs up to 320 MiB beside it, 350 MiB in a cluster.',
      shown: 'a quarter of the memory',
      read: (text) => form.bytes(text, MIN_MEMORY_BYTES),
      unset: Math.max(MIN_MEMORY_BYTES, Math.floor(facts.memoryBytes / 4)),
    }),
    /** For all gateway threads together. */
    maxConnections: setting('ANVIL_MAX_CONNECTIONS', {
      group: 'Limits',
      meaning: 'Most connections of S3 clients ([limits](../operate/limits.md)).',
      shown: '10000, or half of the files that the process may open if that is less',
      read: (text) => form.integer(text, 1, mostConnections),
      unset: Math.min(DEFAULT_CLIENT_CONNECTIONS, mostConnections),
    }),
    minBodyBytesPerSec: setting('ANVIL_MIN_BODY_RATE', {
      group: 'Limits',
      meaning:
        'Least speed of an upload or download in bytes per second, on average over three minutes. With 0, one byte in three minutes is enough.',
      shown: '512',
      read: (text) => form.integer(text, 0, MIB),
      unset: DEFAULT_MIN_BODY_BYTES_PER_SEC,
    }),
    notificationsKept: setting('ANVIL_NOTIFY_LIMIT', {
      group: 'Limits',
      meaning:
        'Most notifications that wait for one target. After that, the oldest are given up ([notifications](../use/notifications.md)).',
      shown: '10000000',
      read: (text) => form.integer(text, 1, 1_000_000_000),
      unset: 10_000_000,
    }),

    gatewayThreads,
    workers: setting('ANVIL_WORKERS', {
      group: 'Tuning',
      meaning: 'Threads that hash, encrypt and erasure-code ([benchmark](../operate/benchmark.md)).',
      shown: 'three quarters of the cores',
      read: (text) => form.integer(text, 1, MAX_THREADS),
      unset: defaults.workers,
    }),
    etag: setting<'md5' | 'fast'>('ANVIL_ETAG', {
      group: 'Tuning',
      meaning:
        'With `fast`, ETags are not MD5. That takes less CPU, but some clients compare ETags with the MD5 of their files.',
      shown: 'md5',
      read: (text) => form.oneOf(text, ['md5', 'fast']),
      unset: 'md5',
    }),

    scrubPeriodMs: setting('ANVIL_SCRUB_PERIOD_SECS', {
      group: 'Background work',
      meaning: 'Within this time, Anvil reads and verifies every stored byte once, and looks for missing shards.',
      shown: '1209600 (14 days)',
      read: (text) => form.seconds(text, 60, 366 * DAY_SECS),
      unset: 14 * DAY_SECS * 1000,
    }),
    repairDelayMs: setting('ANVIL_REPAIR_DELAY_SECS', {
      group: 'Background work',
      meaning: 'How long a node or drive must be gone before its data is rebuilt on the others.',
      shown: '900 (15 minutes)',
      read: (text) => form.seconds(text, 1, 30 * DAY_SECS),
      unset: 900_000,
    }),
    rebalanceAt: setting('ANVIL_REBALANCE_PERCENT', {
      group: 'Background work',
      meaning:
        'When the fullest and the emptiest drive are further apart than this share of their size, data moves until all are equally full ([drives](../operate/drives.md)). 0: only when you run `anvil admin rebalance`.',
      shown: '20',
      read: form.percent,
      unset: 0.2,
    }),
    lifecycleDayMs: setting('ANVIL_LIFECYCLE_DAY_SECS', {
      group: 'Background work',
      meaning:
        'How long a day of lifecycle rules ([lifecycle](../use/lifecycle.md)) and [inventories](../use/inventories.md) is. Shorten it only to test rules: data is deleted that much earlier.',
      shown: '86400 (1 day)',
      read: (text) => form.seconds(text, 1, DAY_SECS),
      unset: DAY_SECS * 1000,
    }),
    accessLogIntervalMs: setting('ANVIL_ACCESS_LOG_SECS', {
      group: 'Background work',
      meaning: 'How often each node writes the access logs of buckets ([access logs](../use/access-logs.md)).',
      shown: '300 (5 minutes)',
      read: (text) => form.seconds(text, 1, DAY_SECS),
      unset: 300_000,
    }),
    orphanAgeMs: setting('ANVIL_ORPHAN_AGE_SECS', {
      group: 'Background work',
      meaning: 'Anvil looks for shards of unfinished writes only among those that are older than this.',
      shown: '3600 (1 hour)',
      read: (text) => form.seconds(text, 1, 30 * DAY_SECS),
      unset: 3_600_000,
    }),

    tracing,
  }
}

/**
 * The highest default. More gateway threads need more memory and database connections, and one Postgres cannot keep up
 * with them.
 */
const MOST_GATEWAY_THREADS = 16

/**
 * The default numbers of threads. On one or two cores, the gateway runs on the main thread, since a thread of its own
 * would only take turns with it. On more cores, there are more threads than cores, because each load keeps other
 * threads busy: small requests need two thirds of their CPU time in the gateway threads, and large uploads need more
 * than half in the workers (docs/operate/performance.md).
 */
export function threadDefaults(cores: number): { gatewayThreads: number; workers: number } {
  const gatewayThreads = cores <= 2 ? 0 : Math.min(MOST_GATEWAY_THREADS, Math.floor(cores / 2))
  return { gatewayThreads, workers: cores - Math.floor(cores / 4) }
}

function notificationTargets(setting: ReadSetting): NotificationTarget[] {
  const targets = setting<NotificationTarget[]>('ANVIL_NOTIFY_TARGETS', {
    group: 'Network',
    meaning:
      'Where buckets can send notifications: names with URLs, separated by commas, such as `orders=https://SECRET@hooks.example.org/orders` ([notifications](../use/notifications.md)). The same on every node of a region.',
    shown: 'none',
    read: form.notificationTargets,
    unset: [],
    secret: true,
  })
  const allowed = setting<{ target: string; tenant: string }[]>('ANVIL_NOTIFY_TENANTS', {
    group: 'Network',
    meaning:
      'Which tenants may use which notification target, such as `orders=shop,orders=default,audit=*` ([notifications](../use/notifications.md#whose-a-target-is)). The same on every node of a region.',
    shown: 'each target is for the tenant `default`',
    read: (text) => form.listOf(text, (item) => form.targetTenant(item, targets)),
    unset: [],
  })
  return targets.map((target) => {
    const tenants = allowed.filter((one) => one.target === target.name).map(({ tenant }) => tenant)
    return tenants.length === 0 ? target : { ...target, tenants }
  })
}
