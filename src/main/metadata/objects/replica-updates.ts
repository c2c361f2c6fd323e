/**
 * Changes the tags and the lock of a version as MinIO's replication asks (rules `late-replicas` and `replica-locks`).
 * Each of its requests has the whole state of the version, with the time at which each setting was made.
 */
import { AnvilError } from '../../../shared/errors.ts'
import type { Session } from '../../postgres/session.ts'
import { RETENTION_MODES } from '../commit/object-row.ts'
import { NOW_MS } from '../commit/references.ts'
import type { ReplicaUpdate, Retention, SourceTimes } from '../contract.ts'
import { attributesOf, tagsColumn } from './records.ts'

type Row = [
  etag: string,
  attributes: string | null,
  tags: string | null,
  mode: number | null,
  untilMs: number | null,
  nowMs: number,
]

/**
 * Applies the settings that are newer than the stored ones. Returns false if the retention was left as it is, because
 * the new one is weaker. The other settings are applied all the same: MinIO sends that retention again with each later
 * change, and a legal hold must not wait for it.
 * @param sequence where the version is, or null if it is the current one. The caller has locked the key
 * @throws AnvilError InvalidRequest if the version has another ETag
 */
export async function applyUpdate(session: Session, update: ReplicaUpdate, sequence: number | null): Promise<boolean> {
  const { bucketId, key, tags, retention, legalHold, times } = update
  const table = sequence === null ? 'objects' : 'object_versions'
  const ofVersion = `bucket_id = $1 AND key = $2 ${sequence === null ? '' : `AND sequence = ${sequence}`}`
  const [row] = await session.query<Row>(
    `SELECT etag, attributes, tags, retention_mode, retain_until_ms, ${NOW_MS}
     FROM ${table} WHERE ${ofVersion} FOR UPDATE`,
    [bucketId, key],
  )
  const [etag, attributesText, storedTags, mode, untilMs, nowMs] = row!
  if (etag !== update.etag)
    throw new AnvilError('InvalidRequest', 'The bucket has another object with this version id.')

  const attributes = attributesOf(attributesText)
  const known: SourceTimes = { ...attributes.m }
  const isNewer = (name: keyof SourceTimes): boolean => (times[name] ?? -1) > (known[name] ?? -1)
  const columns: Record<string, unknown> = {}
  if (
    times.tagsUs !== undefined &&
    (isNewer('tagsUs') || (update.tagsWinTies === true && times.tagsUs === known.tagsUs))
  ) {
    columns['tags'] = tagsColumn(tags)
    // A removal comes with the time of the tags that it removes. It must count as later, or a repeat brings them back.
    known.tagsUs = times.tagsUs + (columns['tags'] === null && storedTags !== null ? 1 : 0)
  }
  if (isNewer('legalHoldUs')) {
    columns['legal_hold'] = legalHold || null
    known.legalHoldUs = times.legalHoldUs
  }
  const active = mode !== null && untilMs! > nowMs ? { mode: RETENTION_MODES[mode]!, untilMs: untilMs! } : null
  const isRefused = isNewer('retentionUs') && isWeaker(retention, active)
  if (isNewer('retentionUs') && !isRefused) {
    columns['retention_mode'] = retention === null ? null : RETENTION_MODES.indexOf(retention.mode)
    columns['retain_until_ms'] = retention?.untilMs ?? null
    known.retentionUs = times.retentionUs
  }
  if (Object.keys(columns).length > 0) {
    columns['attributes'] = JSON.stringify({ ...attributes, m: known })
    const assignments = Object.keys(columns).map((name, at) => `${name} = $${at + 3}`)
    await session.query(`UPDATE ${table} SET ${assignments.join(', ')} WHERE ${ofVersion}`, [
      bucketId,
      key,
      ...Object.values(columns),
    ])
  }
  return !isRefused
}

const isWeaker = (wanted: Retention | null, active: Retention | null): boolean =>
  active !== null &&
  (wanted === null || wanted.untilMs < active.untilMs || (active.mode === 'COMPLIANCE' && wanted.mode !== 'COMPLIANCE'))
