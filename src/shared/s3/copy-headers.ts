/**
 * What a copy carries, for the console and the command line. By itself, CopyObject keeps only metadata and tags:
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_CopyObject.html
 */
import { parseIsoDate } from '../dates.ts'
import type { ObjectAcl } from './acl.ts'

type Pairs = readonly (readonly [name: string, value: string])[]

export interface CopyCase {
  /** Whether the target is another bucket with default encryption. Such a bucket uses its own key. */
  targetEncrypts: boolean
  /**
   * Set for a move, which also keeps the lock and the ACL. If the target cannot take them, S3 refuses the copy, and
   * the source stays. `acl` is null if the user may not read it.
   */
  move: { acl: ObjectAcl | null } | null
}

const LOCK_UNTIL = 'x-amz-object-lock-retain-until-date'
const ENCRYPTION = /^x-amz-server-side-encryption/
const STORAGE = /^x-amz-(storage-class|website-redirect-location)$/
const RETENTION = /^x-amz-object-lock-(mode|retain-until-date)$/
const LEGAL_HOLD = /^x-amz-object-lock-legal-hold$/
const METADATA = /^(x-amz-meta-.*|cache-control|content-(type|disposition|encoding|language)|expires)$/

/** The headers that give a copy the settings of its source. `head` has the headers of the source. */
export function keptSettings(head: Pairs, { targetEncrypts, move }: CopyCase): Record<string, string> {
  // S3 refuses a retention that has ended.
  const isRetained = (parseIsoDate(new Map(head).get(LOCK_UNTIL) ?? '') ?? 0) > Date.now()
  const moves = move !== null
  const kept = [STORAGE, !targetEncrypts && ENCRYPTION, moves && LEGAL_HOLD, moves && isRetained && RETENTION]
  return {
    // HeadObject does not name STANDARD, and the target's bucket may have another default.
    'x-amz-storage-class': 'STANDARD',
    ...Object.fromEntries(head.filter(([name]) => kept.some((names) => names !== false && names.test(name)))),
    ...grantHeaders(move?.acl ?? null),
  }
}

/** The further headers for a copy in parts, which keeps nothing by itself. */
export const keptMetadata = (head: Pairs, tags: Pairs): Record<string, string> => ({
  ...Object.fromEntries(head.filter(([name]) => METADATA.test(name))),
  ...(tags.length === 0 ? {} : { 'x-amz-tagging': tags.map((tag) => tag.map(encodeURIComponent).join('=')).join('&') }),
})

/** A private ACL needs no headers, and a bucket without ACLs would refuse them. */
function grantHeaders(acl: ObjectAcl | null): Record<string, string> {
  const headers: Record<string, string> = {}
  if (acl === null || acl.grants.every(({ grantee }) => grantee === acl.owner)) return headers
  for (const { grantee, permission } of acl.grants) {
    const name = `x-amz-grant-${permission.toLowerCase().replaceAll('_', '-')}`
    const value = `${grantee.startsWith('http') ? 'uri' : 'id'}="${grantee}"`
    headers[name] = headers[name] === undefined ? value : `${headers[name]}, ${value}`
  }
  return headers
}
