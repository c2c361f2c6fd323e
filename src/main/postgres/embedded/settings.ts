/**
 * postgresql.conf, pg_hba.conf and pg_ident.conf of the embedded Postgres. Each start writes them again. Operators make
 * their own settings with ALTER SYSTEM.
 */
import { release } from 'node:os'
import { GIB, MIB } from '../../../shared/limits.ts'
import type { HostResources } from './host-resources.ts'

export const DATABASE_USER = 'anvil'

/** The number of connections reserved for other clients than the node: `anvil admin`, exports, and psql. */
const OTHER_CONNECTIONS = 20
/**
 * The connections for other nodes. They are there from the first start on, because more would need a restart. One that
 * is not used takes about 50 KiB.
 */
const clusterConnections = (memoryBytes: number): number =>
  memoryBytes >= 8 * GIB ? 600 : memoryBytes >= GIB ? 200 : 50
/** For the mirror's receivers, those that are about to replace one, and base backups. */
const WAL_SENDERS = 24

/**
 * Returns the text of postgresql.conf.
 * @param nodeConnections the maximum number of connections that the node opens
 */
export function postgresqlConf(
  { memoryBytes, volumeBytes, hasSharedMemory }: HostResources,
  nodeConnections: number,
): string {
  const sharedBuffersMib = memoryBytes >= 8 * GIB ? 256 : memoryBytes >= GIB ? 128 : 32
  // The volume may also hold a drive. The WAL must then fit into the space that objects leave free, which is 5 to 10 %.
  const walMib = Math.min(4096, Math.max(32, Math.floor(volumeBytes / 25 / MIB)))
  const settings: Record<string, string | number> = {
    // There is no TCP. Other nodes connect through this node, over QUIC.
    listen_addresses: "''",
    unix_socket_permissions: '0700',
    max_connections: nodeConnections + OTHER_CONNECTIONS + clusterConnections(memoryBytes),
    // A commit must be on disk before Postgres acknowledges it.
    fsync: 'on',
    synchronous_commit: 'on',
    full_page_writes: 'on',
    // Keep checkpoints rare. After each checkpoint, Postgres writes every changed page to the WAL in full, and with
    // random keys these pages are most of the WAL. WAL compression is off: this build has no lz4, and pglz is too slow.
    max_wal_size: `${walMib}MB`,
    min_wal_size: `${Math.min(256, walMib)}MB`,
    checkpoint_timeout: '15min',
    checkpoint_completion_target: 0.9,
    wal_compression: 'off',
    // These settings let Anvil stream the write-ahead log (WAL) to the drives, so that the database can be restored
    // from them (docs/internals/metadata-copies.md).
    wal_level: 'replica',
    max_wal_senders: WAL_SENDERS,
    max_replication_slots: WAL_SENDERS,
    max_slot_wal_keep_size: `${walMib}MB`,
    commit_delay: 0,
    shared_buffers: `${sharedBuffersMib}MB`,
    effective_cache_size: `${Math.max(sharedBuffersMib, Math.floor(memoryBytes / 4 / MIB))}MB`,
    dynamic_shared_memory_type: hasSharedMemory ? 'posix' : 'mmap',
    work_mem: '8MB',
    maintenance_work_mem: '64MB',
    // Turn off parallel queries and JIT: Anvil's statements are short, so both cost more than they save. Parallel
    // queries also need /dev/shm, which is small in containers.
    max_parallel_workers_per_gather: 0,
    max_parallel_maintenance_workers: 0,
    jit: 'off',
    random_page_cost: 1.1,
    // Vacuum often, because the queue tables and frequent updates leave many dead rows.
    autovacuum_naptime: '15s',
    // Log little. The log is one file, and is rotated only when Postgres starts.
    log_destination: "'stderr'",
    logging_collector: 'off',
    log_checkpoints: 'off',
    log_line_prefix: "'%m [%p] '",
    log_timezone: "'UTC'",
    timezone: "'UTC'",
    lc_messages: "'C'",
    datestyle: "'iso, ymd'",
    restart_after_crash: 'on',
    // After a crash, Postgres syncs all its files before it recovers. `syncfs` does that in one call, not one for each
    // file.
    recovery_init_sync_method: reportsSyncErrors(release()) ? 'syncfs' : 'fsync',
  }
  const lines = Object.entries(settings).map(([name, value]) => `${name} = ${value}`)
  return ['# Written by anvil at each start.', ...lines, `include_if_exists = '${STANDBY_CONF}'`, ''].join('\n')
}

/**
 * The settings file that says whether commits wait until Anvil has copied their write-ahead log (WAL) to the drives.
 * Anvil rewrites it while Postgres runs. While other hosts receive the log, ALTER SYSTEM overrides it.
 */
export const STANDBY_CONF = 'anvil-standby.conf'
/**
 * Anvil receives the WAL by connecting to its Postgres as a standby. This is the name of that standby and of its slot.
 */
export const STANDBY = 'anvil'

export const standbyConf = (waits: boolean): string =>
  `# Written by anvil.\nsynchronous_standby_names = '${waits ? STANDBY : ''}'\n`

/** Since Linux 5.8, syncfs(2) reports write errors. */
function reportsSyncErrors(kernel: string): boolean {
  const [major = 0, minor = 0] = kernel.split('.').map((part) => Number.parseInt(part, 10))
  return major > 5 || (major === 5 && minor >= 8)
}

/**
 * Returns pg_hba.conf. It allows only the Unix socket, and only the users in pg_ident.conf, so no password is needed.
 */
export const pgHbaConf = (): string =>
  '# Written by anvil at each start.\nlocal all anvil peer map=anvil\nlocal replication anvil peer map=anvil\n'

export const pgIdentConf = (accounts: readonly string[]): string =>
  [
    '# Written by anvil at each start.',
    ...accounts.map((name) => `anvil "${name.replaceAll('"', '""')}" ${DATABASE_USER}`),
    '',
  ].join('\n')
