/**
 * Which tables of both databases go into an export. A test checks that every table is listed as exported or left out.
 */
import pg from 'pg'

export const SIDES = ['regional', 'global'] as const
export type Side = (typeof SIDES)[number]

/** The exported tables, in the order in which they are loaded. A table comes before the tables that refer to it. */
export const TABLES: Record<Side, readonly string[]> = {
  regional: [
    'bucket_state',
    'bucket_usage',
    'usage_changes',
    'events',
    'objects',
    'object_versions',
    'blobs',
    'uploads',
    'parts',
    'manifests',
    'completed_uploads',
    'renames',
    'lifecycle_passes',
    'transition_passes',
    'inventories',
    'bucket_imports',
    'import_keys',
    'import_differences',
    'placement_groups',
    'placement_group_sizes',
    'deleted_groups',
    'nodes',
    'drives',
    'storage_classes',
    'data_moves',
    'journal',
    'gc_queue',
    'repair_queue',
    'condemned',
    'export_holds',
  ],
  global: [
    'deployment',
    'encryption_keys',
    'retired_keys',
    'regions',
    'regional_databases',
    'tenants',
    'identities',
    'group_members',
    'inline_policies',
    'managed_policies',
    'managed_policy_versions',
    'attached_policies',
    'oidc_providers',
    'login_profiles',
    'mfa_devices',
    'apps',
    'key_uses',
    'grants',
    'kms_keys',
    'buckets',
    'bucket_configurations',
    'audit_log',
    'change_head',
  ],
}

/**
 * Tables that are not exported:
 * - `anvil_migrations`: the target database has its own.
 * - `regional_marker` (deployment, region and timeline): its content is in the head of the export.
 * - `commit_batches` (outcomes of commits) and `leases`: they belong to connections and processes of one server.
 * - `checks`, `check_*` (the last `anvil admin fsck`) and `bucket_size*` (sizes for quotas): they are made again.
 * - `wrong_attempts` (failed sign-ins): they expire soon.
 * - `bucket_moves`, `bucket_changes`: buckets move only in a region with several databases, which cannot be exported.
 * - `missing_groups` (recently deleted groups) and `changes`: only the caches of running nodes need them.
 * - `share_reports`, `health_reports` (what each node has found): running nodes write them again.
 * - `node_key*` (the encryption keys of running nodes): nodes report them when they start.
 * - `*_stamps`, `*restore_state`: a load begins a new epoch, in which the drives get new stamps.
 * - `database_verdict`, `standby_views`, `timeline_witnesses`: they are about the failovers of one server.
 * - `*mirror_roster`, `*mirror_receivers`: they describe the metadata mirror of one server.
 * - `upload_counts`: triggers count the uploads while they are loaded.
 * - `invitations`, `removed_replicas`: they expire soon.
 * - `pending_imports`: it is a view.
 */
export const LEFT_OUT: Record<Side, readonly string[]> = {
  regional: [
    'anvil_migrations',
    'regional_marker',
    'commit_batches',
    'leases',
    'missing_groups',
    'share_reports',
    'health_reports',
    'bucket_changes',
    'pending_imports',
    'checks',
    'check_pieces',
    'check_findings',
    'drive_stamps',
    'restore_state',
    'database_verdict',
    'standby_views',
    'timeline_witnesses',
    'mirror_roster',
    'mirror_receivers',
    'invitations',
    'upload_counts',
    'removed_replicas',
  ],
  global: [
    'anvil_migrations',
    'changes',
    'bucket_moves',
    'bucket_sizes',
    'bucket_size_times',
    'wrong_attempts',
    'node_keys',
    'node_key_regions',
    'global_stamps',
    'global_restore_state',
    'global_mirror_roster',
    'global_mirror_receivers',
  ],
}

/**
 * The id sequences. Loading an export advances each one by `gap`. Ids that were issued after the export may be on
 * drives or in logs, and must never be issued again.
 *
 * Sequences with `byTime` also advance to at least the present time in milliseconds, in case the same export is loaded
 * twice. The ids of tenants and buckets have only 32 bits, which is too small for such a time.
 */
export const SEQUENCES: Record<Side, Readonly<Record<string, { gap: number; byTime: boolean }>>> = {
  regional: {
    placement_group_id: { gap: 1_000_000, byTime: true },
    repair_entry_id: { gap: 1_000_000, byTime: true },
    event_id: { gap: 1_000_000, byTime: true },
    journal_entry_id: { gap: 1000, byTime: false },
  },
  global: {
    tenants_id_seq: { gap: 1000, byTime: false },
    buckets_id_seq: { gap: 100_000, byTime: false },
    audit_log_id_seq: { gap: 1000, byTime: false },
  },
}

export interface TableColumns {
  table: string
  columns: string[]
}

/** The exported tables of a database with their columns, in the order of {@link TABLES}. */
export async function tableColumns(client: pg.Client, side: Side): Promise<TableColumns[]> {
  const { rows } = await client.query<TableColumns>(
    `SELECT table_name::text AS table, array_agg(column_name::text ORDER BY ordinal_position) AS columns
     FROM information_schema.columns WHERE table_schema = current_schema() AND table_name = ANY($1)
     GROUP BY 1 ORDER BY array_position($1, table_name::text)`,
    [TABLES[side]],
  )
  return rows
}

export const quoted = ({ table, columns }: TableColumns): string =>
  `${pg.escapeIdentifier(table)} (${columns.map((column) => pg.escapeIdentifier(column)).join(', ')})`
