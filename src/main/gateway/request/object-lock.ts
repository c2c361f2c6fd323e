/** Object Lock in headers: https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-lock-managing.html */
import { parseIsoDate } from '../../../shared/dates.ts'
import type { Retention } from '../../metadata/contract.ts'
import type { BodySpec, VersionLock } from '../../objects/contract.ts'
import { invalidArgument, invalidRequest, notImplemented } from '../../s3/errors.ts'
import type { RequestHeaders } from '../http/headers.ts'
import type { Settings } from '../permissions/intent.ts'

const MODE = 'x-amz-object-lock-mode'
const UNTIL = 'x-amz-object-lock-retain-until-date'
const HOLD = 'x-amz-object-lock-legal-hold'
const EVENT_HOLD = 'x-amz-object-lock-event-hold'

/** The lock for a new version; undefined: none is given. @throws S3Error InvalidArgument, NotImplemented */
export function parseVersionLock(headers: RequestHeaders, nowMs: number): VersionLock | undefined {
  refuseEventHold(
    headers.get(EVENT_HOLD),
    headers.has(`${EVENT_HOLD}-duration-days`) || headers.has(`${EVENT_HOLD}-duration-years`),
  )
  const [mode, until, hold] = [headers.get(MODE), headers.get(UNTIL), headers.get(HOLD)]
  if (hold !== undefined && hold !== 'ON' && hold !== 'OFF')
    throw invalidArgument("Legal Hold must be either of 'ON' or 'OFF'", HOLD, hold)
  if ((mode === undefined) !== (until === undefined)) {
    throw invalidArgument(`${UNTIL} and ${MODE} must both be supplied`, mode === undefined ? MODE : UNTIL, '')
  }
  if (hold === undefined && mode === undefined) return undefined
  const retention =
    mode === undefined || until === undefined
      ? null
      : { mode: retentionMode(mode), untilMs: retainUntil(until, UNTIL, nowMs) }
  return { retention, legalHold: hold === 'ON' }
}

/** For policies. `x-amz-object-lock-legal-hold: OFF` is asked for, although it changes nothing. */
export const lockSettings = (
  headers: RequestHeaders,
  lock: VersionLock | undefined,
): Pick<Settings, 'retention' | 'legalHold'> => ({
  retention: lock?.retention ?? undefined,
  legalHold: headers.has(HOLD) ? lock?.legalHold : undefined,
})

/**
 * A client that asks for an event hold must not believe that its object is protected.
 * @throws S3Error NotImplemented
 */
export function refuseEventHold(status: string | undefined, hasDuration: boolean): void {
  if (hasDuration || (status !== undefined && status !== 'OFF')) throw notImplemented('event holds of Object Lock')
}

/** @throws S3Error InvalidArgument */
function retentionMode(text: string): Retention['mode'] {
  if (text !== 'GOVERNANCE' && text !== 'COMPLIANCE') throw invalidArgument('Unknown wormMode directive.', MODE, text)
  return text
}

/** @throws S3Error InvalidArgument */
export function retainUntil(text: string, argument: string, nowMs: number): number {
  const untilMs = text.includes('T') ? parseIsoDate(text) : null
  if (untilMs === null) {
    throw invalidArgument('The retain until date must be provided in ISO 8601 format', argument, text)
  }
  if (untilMs <= nowMs) throw invalidArgument('The retain until date must be in the future!', argument, text)
  return untilMs
}

/**
 * Uploads of versions that will be locked must be protected against damage on the way.
 * @throws S3Error InvalidRequest
 */
export function checkDigestOfLocked({ expectMd5, checksum }: BodySpec): void {
  if (expectMd5 !== '' || (checksum !== null && (checksum.expected !== '' || checksum.trailer))) return
  throw invalidRequest(
    'Content-MD5 OR x-amz-checksum- HTTP header is required for Put Object requests with Object Lock parameters',
  )
}

export const lockHeaders = ({ retention, legalHold }: VersionLock): [string, string][] => [
  ...(retention === null
    ? []
    : ([
        [MODE, retention.mode],
        [UNTIL, new Date(retention.untilMs).toISOString()],
      ] as [string, string][])),
  ...(legalHold ? ([[HOLD, 'ON']] as [string, string][]) : []),
]
