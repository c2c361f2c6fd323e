/**
 * The policy of an upload form: when the form expires, and which values its fields may have.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-HTTPPOSTConstructPolicy.html
 */
import { decodeLeniently } from '../../../shared/text-file.ts'
import { parseIsoDate } from '../../../shared/dates.ts'
import { isObject } from '../../../shared/json/is-object.ts'
import { accessDenied, S3Error } from '../../s3/errors.ts'

/** The smallest and the largest allowed size of the file, in bytes. Both limits are inclusive. */
export interface SizeRange {
  min: number
  max: number
}

type Condition =
  | { operator: 'eq' | 'starts-with'; field: string; value: string }
  | ({ operator: 'content-length-range' } & SizeRange)

/** Whether a form may have this field although no condition of the policy names it. */
const isExempt = (field: string): boolean =>
  ['policy', 'x-amz-signature', 'awsaccesskeyid', 'signature'].includes(field) || field.startsWith('x-ignore-')

/**
 * Checks all fields of a form against the form's policy. Returns the file sizes that the policy allows.
 * @param text the policy in base64, as it is in the form
 * @param fields the form's fields and `bucket`, with their names in lower case
 * @throws S3Error InvalidPolicyDocument, AccessDenied
 */
export function checkPolicy(text: string, fields: ReadonlyMap<string, string>, nowMs: number): SizeRange {
  const { expirationMs, conditions } = parsePolicy(text)
  if (nowMs >= expirationMs) throw accessDenied('Invalid according to Policy: Policy expired.')
  const size = { min: 0, max: Number.POSITIVE_INFINITY }
  const named = new Set<string>()
  for (const condition of conditions) {
    if (condition.operator === 'content-length-range') {
      size.min = Math.max(size.min, condition.min)
      size.max = Math.min(size.max, condition.max)
      continue
    }
    const { operator, field, value } = condition
    named.add(field)
    if (!holds(condition, fields.get(field) ?? '')) {
      // An answer must never contain the client's encryption key (SSE-C). So the message hides that value.
      throw accessDenied(
        `Invalid according to Policy: Policy Condition failed: ["${operator}", "$${field}", ` +
          `"${field.endsWith('customer-key') ? '…' : value}"]`,
      )
    }
  }
  const extra = [...fields.keys()].filter((field) => !named.has(field) && !isExempt(field))
  if (extra.length > 0) throw accessDenied(`Invalid according to Policy: Extra input fields: ${extra.join(', ')}`)
  return size
}

function holds({ operator, field, value }: Exclude<Condition, SizeRange>, given: string): boolean {
  if (operator === 'eq') return given === value
  // Content-Type may list several types, separated by commas. Each type must start with the allowed prefix.
  return field === 'content-type'
    ? given.split(',').every((type) => type.trimStart().startsWith(value))
    : given.startsWith(value)
}

function parsePolicy(text: string): { expirationMs: number; conditions: Condition[] } {
  let document: unknown
  try {
    // S3 allows the escape \$ in the strings of a policy, but JSON does not. So replace it with $ before parsing.
    document = JSON.parse(
      decodeLeniently(Buffer.from(text, 'base64')).replace(/\\(.)/gs, (escape, char) => (char === '$' ? '$' : escape)),
    )
  } catch {
    throw invalidPolicy('Invalid JSON.')
  }
  if (!isObject(document)) throw invalidPolicy('Expected an object.')
  const { expiration, conditions, ...others } = document
  if (Object.keys(others).length > 0) throw invalidPolicy(`Unexpected: '${Object.keys(others)[0]}'`)
  const isUtc = typeof expiration === 'string' && /T\d\d:\d\d:\d\d(\.\d+)?Z$/.test(expiration)
  const expirationMs = isUtc ? parseIsoDate(expiration) : null
  if (expirationMs === null) throw invalidPolicy("Invalid 'expiration' value")
  if (!Array.isArray(conditions)) throw invalidPolicy("Invalid 'conditions' value: must be a List.")
  return { expirationMs, conditions: conditions.map(parseCondition) }
}

function parseCondition(condition: unknown): Condition {
  if (isObject(condition)) {
    const [entry, ...others] = Object.entries(condition)
    if (entry === undefined || others.length > 0)
      throw invalidPolicy('Invalid Simple-Condition: Simple-Conditions must have exactly one property specified.')
    const [field, value] = entry
    if (typeof value !== 'string') throw invalidPolicy('Invalid Simple-Condition: value must be a string.')
    return { operator: 'eq', field: field.toLowerCase(), value }
  }
  if (!Array.isArray(condition) || condition.length !== 3 || typeof condition[0] !== 'string')
    throw invalidPolicy('Invalid Condition: must have an operator and two arguments.')
  const [operator, first, second] = [condition[0].toLowerCase(), condition[1], condition[2]]
  if (operator === 'content-length-range') {
    const [min, max] = [sizeOf(first), sizeOf(second)]
    if (min > max) throw invalidPolicy('Invalid content-length-range: the minimum is larger than the maximum.')
    return { operator, min, max }
  }
  if (operator !== 'eq' && operator !== 'starts-with')
    throw invalidPolicy(`Invalid Condition: unknown operation '${operator}'.`)
  if (typeof first !== 'string' || !first.startsWith('$') || typeof second !== 'string')
    throw invalidPolicy(`Invalid ${operator}: expected "$field" and a string.`)
  return { operator, field: first.slice(1).toLowerCase(), value: second }
}

/** Parses a size in bytes. It also accepts a string of digits, because some libraries write numbers as strings. */
function sizeOf(value: unknown): number {
  const size = typeof value === 'string' && /^\d+$/.test(value) ? Number(value) : value
  if (typeof size !== 'number' || !Number.isSafeInteger(size) || size < 0)
    throw invalidPolicy('Invalid content-length-range: expected two sizes in bytes.')
  return size
}

const invalidPolicy = (text: string): S3Error => new S3Error('InvalidPolicyDocument', 400, `Invalid Policy: ${text}`)
