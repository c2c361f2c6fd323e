/** PutBucketLifecycleConfiguration, GetBucketLifecycleConfiguration, DeleteBucketLifecycle. */
import { randomUUID } from 'node:crypto'
import { MAX_KEPT_VERSIONS, MAX_KEY_BYTES, MAX_LIFECYCLE_RULES, MAX_RULE_ID_CHARS } from '../../../shared/limits.ts'
import { transitionsOf, type LifecycleFilter, type LifecycleRule } from '../../../shared/s3/lifecycle.ts'
import { mapInSlices } from '../../../shared/time-slices.ts'
import { isoSeconds } from '../../s3/dates.ts'
import { invalidArgument, invalidRequest, malformedXml, notImplemented, S3Error } from '../../s3/errors.ts'
import { emptyAnswer, xmlAnswer } from '../../gateway/http/answer.ts'
import { isMinioClient } from '../../gateway/request/minio-client.ts'
import type { Intent } from '../../gateway/permissions/intent.ts'
import { parseTagSet } from '../../gateway/request/tags.ts'
import { child, childText, type XmlElement } from '../../s3/xml/reader.ts'
import { element, parent, s3Document } from '../../s3/xml/writer.ts'
import type { Operation } from '../../gateway/operations/operation.ts'
import { midnightOf, positive, wholeNumber } from './numbers.ts'
import { checkOrder, parseTransitions, requireDefinedClasses, transitionsXml } from './transition-rules.ts'

/**
 * This header says which small objects stay in their storage class. Anvil has only AWS's default. Terraform waits until
 * it reads back the value that it has set.
 */
const TRANSITION_HEADER = 'x-amz-transition-default-minimum-object-size'
const TRANSITION_DEFAULT = 'all_storage_classes_128K'

export const putBucketLifecycle: Operation = {
  name: 'PutBucketLifecycleConfiguration',
  access: 's3:PutLifecycleRules',
  partly: 'transitions only to the storage classes that an operator has defined',
  async plan(call) {
    const { bucket } = call
    if ((call.headers.get(TRANSITION_HEADER) ?? TRANSITION_DEFAULT) !== TRANSITION_DEFAULT)
      throw notImplemented(TRANSITION_HEADER)
    // Any client must be able to write back the rules that one of MinIO's has set.
    const isForMinio =
      isMinioClient(call.headers) || bucket.configuration.lifecycle?.some(({ noncurrent }) => noncurrent?.days === 0)
    const rules = await parseLifecycleRules(await call.readXml('LifecycleConfiguration'), isForMinio)
    // On AWS, one permission allows all kinds of lifecycle rules. In Anvil, rules that delete objects or versions need
    // the additional permissions in `also`. The reason is Anvil's short permission `bucket:write` (access/grants.ts),
    // which allows setting rules but not deleting objects. Its holder must not be able to delete them through a rule.
    const also: Intent[] = []
    if (rules.some(({ expiration }) => expiration !== undefined))
      also.push({ action: 's3:PutLifecycleExpiration', bucket })
    if (rules.some(({ noncurrent }) => noncurrent !== undefined))
      also.push({ action: 's3:PutLifecycleConfiguration', bucket })
    return {
      does: {},
      also,
      async run() {
        if (rules.some((rule) => transitionsOf(rule).length > 0))
          requireDefinedClasses(
            rules,
            (await call.store.definedClasses()).map(({ name }) => name),
          )
        await call.directory.configureBucket(bucket.id, 'lifecycle', JSON.stringify(rules))
        return emptyAnswer(200, [[TRANSITION_HEADER, TRANSITION_DEFAULT]])
      },
    }
  },
}

export const getBucketLifecycle: Operation = {
  name: 'GetBucketLifecycleConfiguration',
  access: 's3:GetLifecycleConfiguration',
  async run({ bucket }) {
    const { lifecycle } = bucket.configuration
    if (lifecycle === undefined) {
      throw new S3Error('NoSuchLifecycleConfiguration', 404, 'The lifecycle configuration does not exist', {
        elements: [['BucketName', bucket.name]],
      })
    }
    return xmlAnswer(s3Document('LifecycleConfiguration', (await mapInSlices(lifecycle, ruleXml)).join('')), [
      [TRANSITION_HEADER, TRANSITION_DEFAULT],
    ])
  },
}

export const deleteBucketLifecycle: Operation = {
  name: 'DeleteBucketLifecycle',
  access: 's3:PutLifecycleRules',
  async run(call) {
    await call.directory.configureBucket(call.bucket.id, 'lifecycle', null)
    return emptyAnswer(204)
  },
}

/**
 * Parses the rules in the XML element `LifecycleConfiguration`.
 * @throws S3Error MalformedXML, InvalidArgument, InvalidRequest, NotImplemented
 */
export async function parseLifecycleRules({ children }: XmlElement, isForMinio = false): Promise<LifecycleRule[]> {
  if (children.length === 0 || children.length > MAX_LIFECYCLE_RULES)
    throw malformedXml(`there must be 1 to ${MAX_LIFECYCLE_RULES} rules`)
  const rules = await mapInSlices(children, (rule) => parseRule(rule, isForMinio))
  const twice = [...Map.groupBy(rules, ({ id }) => id).values()].find((same) => same.length > 1)?.[0]
  if (twice !== undefined)
    throw invalidArgument('Rule ID must be unique. Found same ID for more than one rule', 'ID', twice.id)
  if (new Set(rules.map(({ withoutFilter }) => withoutFilter)).size > 1) {
    throw invalidRequest('Base level prefix cannot be used in Lifecycle V2, prefixes are only supported in the Filter.')
  }
  return rules
}

function parseRule(rule: XmlElement, isForMinio: boolean): LifecycleRule {
  const status = childText(rule, 'Status')
  const prefix = childText(rule, 'Prefix', true)
  const filterElement = child(rule, 'Filter')
  if (status !== 'Enabled' && status !== 'Disabled') throw malformedXml('Rule/Status must be Enabled or Disabled')
  if ((prefix === undefined) === (filterElement === undefined)) throw malformedXml('Rule needs one Filter or Prefix')

  const id = childText(rule, 'ID') || randomUUID()
  if (id.length > MAX_RULE_ID_CHARS)
    throw invalidArgument(`ID length should not exceed allowed limit of ${MAX_RULE_ID_CHARS}`, 'ID', id)
  const filter = filterElement === undefined ? { prefix: prefix! } : parseFilter(filterElement)
  if (Buffer.byteLength(filter.prefix ?? '') > MAX_KEY_BYTES)
    throw invalidRequest(`The maximum size of a prefix is ${MAX_KEY_BYTES}.`)

  const [expiration, noncurrent, uploads] = [
    child(rule, 'Expiration'),
    child(rule, 'NoncurrentVersionExpiration'),
    child(rule, 'AbortIncompleteMultipartUpload'),
  ]
  const transitions = parseTransitions(rule)
  if ((expiration ?? noncurrent ?? uploads) === undefined && Object.keys(transitions).length === 0)
    throw invalidRequest('At least one action needs to be specified in a rule')
  const parsed: LifecycleRule = {
    id,
    enabled: status === 'Enabled',
    filter,
    ...(filterElement === undefined && { withoutFilter: true }),
    ...(expiration !== undefined && { expiration: parseExpiration(expiration) }),
    ...(noncurrent !== undefined && { noncurrent: parseNoncurrent(noncurrent, isForMinio) }),
    ...(uploads !== undefined && { abortUploadsAfterDays: positive(uploads, 'DaysAfterInitiation') }),
    ...transitions,
  }
  checkOrder(parsed)
  if (filter.tags !== undefined && parsed.expiration?.deleteMarkers !== undefined)
    throw invalidRequest('ExpiredObjectDeleteMarker cannot be specified with Tags.')
  if (filter.tags !== undefined && uploads !== undefined)
    throw invalidRequest('AbortIncompleteMultipartUpload cannot be specified with Tags.')
  if ((filter.sizeAbove ?? filter.sizeBelow) !== undefined && uploads !== undefined)
    throw invalidRequest('AbortIncompleteMultipartUpload cannot be specified with Object Size.')
  return parsed
}

function parseFilter(filter: XmlElement): LifecycleFilter {
  const and = child(filter, 'And')
  if (filter.children.length > 1) throw malformedXml('several conditions of a Filter must be in an And')
  const conditions = and ?? filter
  const tags = conditions.children.filter(({ name }) => name === 'Tag')
  const prefix = childText(conditions, 'Prefix', true)
  const [sizeAbove, sizeBelow] = [
    wholeNumber(conditions, 'ObjectSizeGreaterThan'),
    wholeNumber(conditions, 'ObjectSizeLessThan'),
  ]
  if (sizeAbove !== undefined && sizeBelow !== undefined && sizeBelow <= sizeAbove) {
    throw invalidRequest("'ObjectSizeLessThan' has to be a value greater than 'ObjectSizeGreaterThan'.")
  }
  return {
    ...(prefix !== undefined && { prefix }),
    ...(tags.length > 0 && { tags: parseTagSet({ name: 'TagSet', children: tags, text: '' }, 'filter') }),
    ...(sizeAbove !== undefined && { sizeAbove }),
    ...(sizeBelow !== undefined && { sizeBelow }),
  }
}

function parseExpiration(expiration: XmlElement): NonNullable<LifecycleRule['expiration']> {
  const [date, deleteMarkers] = [childText(expiration, 'Date'), childText(expiration, 'ExpiredObjectDeleteMarker')]
  if (expiration.children.length !== 1)
    throw malformedXml('Expiration needs one of Days, Date and ExpiredObjectDeleteMarker')
  if (date !== undefined) return { dateMs: midnightOf(date) }
  if (deleteMarkers === undefined) return { days: positive(expiration, 'Days') }
  if (deleteMarkers !== 'true' && deleteMarkers !== 'false') throw malformedXml()
  return { deleteMarkers: deleteMarkers === 'true' }
}

/** MinIO's clients may give only a number of versions to keep. The rule then has 0 days. */
function parseNoncurrent(noncurrent: XmlElement, isForMinio: boolean): NonNullable<LifecycleRule['noncurrent']> {
  const keeps = child(noncurrent, 'NewerNoncurrentVersions') !== undefined
  const hasNoDays = isForMinio && keeps && (wholeNumber(noncurrent, 'NoncurrentDays') ?? 0) === 0
  const days = hasNoDays ? 0 : positive(noncurrent, 'NoncurrentDays')
  if (!keeps) return { days }
  return { days, keep: positive(noncurrent, 'NewerNoncurrentVersions', MAX_KEPT_VERSIONS) }
}

function ruleXml({
  id,
  enabled,
  filter,
  withoutFilter,
  expiration,
  noncurrent,
  abortUploadsAfterDays,
  ...transitions
}: LifecycleRule): string {
  return parent(
    'Rule',
    element('ID', id) +
      (withoutFilter === true ? element('Prefix', filter.prefix) : parent('Filter', filterXml(filter))) +
      element('Status', enabled ? 'Enabled' : 'Disabled') +
      transitionsXml(transitions) +
      (expiration === undefined
        ? ''
        : parent(
            'Expiration',
            element('Days', expiration.days) +
              (expiration.dateMs === undefined ? '' : element('Date', isoSeconds(expiration.dateMs))) +
              element('ExpiredObjectDeleteMarker', expiration.deleteMarkers),
          )) +
      (noncurrent === undefined
        ? ''
        : parent(
            'NoncurrentVersionExpiration',
            element('NoncurrentDays', noncurrent.days || undefined) +
              element('NewerNoncurrentVersions', noncurrent.keep),
          )) +
      (abortUploadsAfterDays === undefined
        ? ''
        : parent('AbortIncompleteMultipartUpload', element('DaysAfterInitiation', abortUploadsAfterDays))),
  )
}

function filterXml({ prefix, tags = {}, sizeAbove, sizeBelow }: LifecycleFilter): string {
  const conditions = [
    element('Prefix', prefix),
    ...Object.entries(tags).map(([key, value]) => parent('Tag', element('Key', key) + element('Value', value))),
    element('ObjectSizeGreaterThan', sizeAbove),
    element('ObjectSizeLessThan', sizeBelow),
  ].filter((condition) => condition !== '')
  return conditions.length > 1 ? parent('And', conditions.join('')) : conditions.join('')
}
