/**
 * A replica is an object or a deletion that another bucket replicates to this one. This file parses the header that
 * marks such a request (docs/internals/replication.md).
 */
import { DAY_MS } from '../../../shared/s3/lifecycle.ts'
import { REPLICA_HEADER } from '../../../shared/s3/names.ts'
import type { PutObjectRequest } from '../../objects/contract.ts'
import { invalidArgument, invalidRequest } from '../../s3/errors.ts'
import { parseVersionId } from '../request/version-id.ts'
import type { Call } from './operation.ts'

/**
 * How far the time of a replica may be ahead of this node's clock. A replica with a time far in the future would stay
 * the newest version.
 */
export const MAX_AHEAD_MS = DAY_MS
/**
 * The headers of conditional writes and appends. A request that sends a replica must not have them. Only its timestamp
 * decides whether a replica becomes the current version, so these headers would be silently ignored.
 */
const CONDITIONS = [
  'if-match',
  'if-none-match',
  'x-amz-if-match-size',
  'x-amz-if-match-last-modified-time',
  'x-amz-write-offset-bytes',
]

/**
 * Returns the version, time and ETag that the sender gives the replica. Returns undefined if the request does not send
 * a replica.
 * @throws S3Error InvalidArgument, InvalidRequest
 */
export function replicaOf(call: Call): PutObjectRequest['replica'] {
  const text = call.headers.get(REPLICA_HEADER)
  if (text === undefined) return undefined
  refuseConditions(call)
  const given = new URLSearchParams(text)
  const [modified, etag] = [given.get('modified') ?? '', given.get('etag') ?? '']
  const versionId = parseVersionId(given.get('version') ?? 'null')!
  if (!/^\d{1,15}$/.test(modified) || Number(modified) > call.now() + MAX_AHEAD_MS || !isReplicaEtag(etag)) {
    throw invalidArgument('The description of the replica is invalid', REPLICA_HEADER, text)
  }
  return {
    versionId: call.bucket.configuration.versioning === undefined ? null : versionId,
    modifiedMs: Number(modified),
    etag,
    isCurrent: given.get('current') === 'true',
  }
}

/** @throws S3Error InvalidRequest if the request has a header of CONDITIONS */
export function refuseConditions({ headers }: Call): void {
  const condition = CONDITIONS.find((name) => headers.has(name))
  if (condition !== undefined) throw invalidRequest(`A replica cannot have the header ${condition}.`)
}

/** Whether a replica may keep this ETag. With an empty one, it gets the ETag of its bytes. */
export const isReplicaEtag = (etag: string): boolean => /^([\da-f]{32,64}(-\d{1,5})?)?$/.test(etag)
