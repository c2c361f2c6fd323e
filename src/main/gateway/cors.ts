/**
 * CORS: which pages of other sites may read a bucket's answers.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/cors.html
 */
import { MAX_PREFLIGHT_HEADERS } from '../../shared/limits.ts'
import type { Bucket } from '../directory/contract.ts'
import type { RequestHeaders } from './http/headers.ts'

export type CorsRules = Bucket['configuration']['cors']

/** The rules for buckets that have none (ANVIL_CORS_ORIGINS). A browser ignores `*` if a page sends credentials. */
export const defaultCors = (origins: readonly string[]): CorsRules =>
  origins.length === 0
    ? undefined
    : [
        {
          origins: origins.flatMap((origin) => (origin === '*' ? ['http*', '*'] : origin)),
          methods: ['GET', 'PUT', 'POST', 'DELETE', 'HEAD'],
          headers: ['*'],
          exposed: ['ETag', 'Date', 'Accept-Ranges', 'Content-Range', 'Content-Disposition', 'x-amz-version-id', '*'],
        },
      ]

/**
 * Returns the CORS headers from the first rule that matches the request, or null if no rule matches. For a preflight
 * request, the rules are matched against the method and headers that the preflight announces.
 */
export function corsHeaders(rules: CorsRules, method: string, headers: RequestHeaders): [string, string][] | null {
  const origin = headers.get('origin')
  if (rules === undefined || origin === undefined) return null
  const wanted = headers.get('access-control-request-method') ?? method
  const wantedHeaders = (headers.get('access-control-request-headers') ?? '')
    .toLowerCase()
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '')
  if (wantedHeaders.length > MAX_PREFLIGHT_HEADERS) return null
  for (const rule of rules) {
    const allowed = rule.origins.find((pattern) => matches(pattern, origin))
    if (allowed === undefined || !rule.methods.includes(wanted)) continue
    const patterns =
      wantedHeaders.length === 0 ? [] : [...new Set(rule.headers.map((pattern) => pattern.toLowerCase()))]
    if (!wantedHeaders.every((name) => patterns.some((pattern) => matches(pattern, name)))) continue
    return [
      ['Access-Control-Allow-Origin', allowed === '*' ? '*' : origin],
      ['Access-Control-Allow-Methods', rule.methods.join(', ')],
      ...(wantedHeaders.length === 0
        ? []
        : [['Access-Control-Allow-Headers', wantedHeaders.join(', ')] as [string, string]]),
      ...(rule.exposed.length === 0
        ? []
        : [['Access-Control-Expose-Headers', rule.exposed.join(', ')] as [string, string]]),
      ...(rule.maxAgeSeconds === undefined
        ? []
        : [['Access-Control-Max-Age', String(rule.maxAgeSeconds)] as [string, string]]),
      ...(allowed === '*' ? [] : [['Access-Control-Allow-Credentials', 'true'] as [string, string]]),
      ['Vary', 'Origin, Access-Control-Request-Headers, Access-Control-Request-Method'],
    ]
  }
  return null
}

/** Whether the text matches the pattern. The pattern may have one asterisk, which matches any text. */
function matches(pattern: string, text: string): boolean {
  const star = pattern.indexOf('*')
  if (star === -1) return pattern === text
  return (
    text.length >= pattern.length - 1 &&
    text.startsWith(pattern.slice(0, star)) &&
    text.endsWith(pattern.slice(star + 1))
  )
}
