/**
 * PutBucketReplication, GetBucketReplication, DeleteBucketReplication. task.ts sends the replicas.
 */
import { randomUUID } from 'node:crypto'
import { mapInSlices, TimeSlices } from '../../../shared/time-slices.ts'
import { MAX_ARN_CHARS, MAX_KEY_BYTES, MAX_REPLICATION_RULES, MAX_RULE_ID_CHARS } from '../../../shared/limits.ts'
import type { ReplicationRule } from '../../../shared/s3/replication.ts'
import { command } from '../../../shared/text/command.ts'
import {
  accessDenied,
  invalidArgument,
  invalidRequest,
  malformedXml,
  notImplemented,
  S3Error,
} from '../../s3/errors.ts'
import { isMinioClient } from '../../gateway/request/minio-client.ts'
import { emptyAnswer, xmlAnswer } from '../../gateway/http/answer.ts'
import { parseTagSet } from '../../gateway/request/tags.ts'
import { child, childText, type XmlElement } from '../../s3/xml/reader.ts'
import { element, parent, s3Document } from '../../s3/xml/writer.ts'
import type { Call, Operation } from '../../gateway/operations/operation.ts'

const ARN = 'arn:aws:s3:::'

export const putBucketReplication: Operation = {
  name: 'PutBucketReplication',
  access: 's3:PutReplicationConfiguration',
  partly:
    'an operator must add each destination; existing objects, changes of replicas, ' +
    'other owners and replication time control are not supported',
  async run(call) {
    const root = await call.readXml('ReplicationConfiguration')
    const ruleElements = root.children.filter(({ name }) => name === 'Rule')
    if (ruleElements.length === 0 || ruleElements.length > MAX_REPLICATION_RULES) throw malformedXml()
    const rules = await mapInSlices(ruleElements, (rule) => parseRule(rule, call))
    checkUnique(rules)
    await checkReadable(call, rules)
    const { versioning } = await call.store.bucketVersions(call.bucket)
    if (versioning !== 'Enabled')
      throw invalidRequest("Versioning must be 'Enabled' on the bucket to apply a replication configuration")
    const role = childText(root, 'Role')
    if (role !== undefined && role.length > MAX_ARN_CHARS)
      throw invalidArgument(`A role can have at most ${MAX_ARN_CHARS} characters`, 'Role', role)
    await call.store.setReplication(call.bucket, { ...(role === undefined ? {} : { role }), rules })
    return emptyAnswer(200)
  },
}

export const getBucketReplication: Operation = {
  name: 'GetBucketReplication',
  access: 's3:GetReplicationConfiguration',
  async run({ bucket }) {
    const { replication } = bucket.configuration
    if (replication === undefined) {
      throw new S3Error('ReplicationConfigurationNotFoundError', 404, 'The replication configuration was not found', {
        elements: [['BucketName', bucket.name]],
      })
    }
    return xmlAnswer(
      s3Document(
        'ReplicationConfiguration',
        element('Role', replication.role) + replication.rules.map(ruleXml).join(''),
      ),
    )
  },
}

export const deleteBucketReplication: Operation = {
  name: 'DeleteBucketReplication',
  access: 's3:PutReplicationConfiguration',
  async run(call) {
    await call.store.setReplication(call.bucket, null)
    // minio-go takes any other status than 200 for a failure.
    return emptyAnswer(isMinioClient(call.headers) ? 200 : 204)
  },
}

/**
 * Checks that rule ids are unique, and that the rules for one destination have different priorities.
 * @throws S3Error InvalidArgument, InvalidRequest
 */
function checkUnique(rules: readonly ReplicationRule[]): void {
  const ids = new Set<string>()
  const priorities = new Set<string>()
  for (const { id, priority, destination, withoutFilter } of rules) {
    if (ids.has(id)) throw invalidArgument('Rule Id must be unique. Found same Id for more than one rule', 'ID', id)
    if (priorities.has(`${priority} ${destination}`))
      throw invalidRequest('Found duplicate priority for the rules of one destination. Priority must be unique.')
    ids.add(id)
    if (withoutFilter !== true) priorities.add(`${priority} ${destination}`)
  }
}

/**
 * Checks that the caller may read the objects that the rules would replicate. Otherwise, a caller could get at
 * forbidden objects by replicating them to a bucket that it can read. AWS prevents this with the replication role,
 * which Anvil does not use.
 * @throws S3Error AccessDenied
 */
async function checkReadable({ bucket, permissions }: Call, rules: readonly ReplicationRule[]): Promise<void> {
  const slices = new TimeSlices()
  for (const prefix of new Set(rules.filter(({ enabled }) => enabled).map(({ filter }) => filter.prefix ?? ''))) {
    // We cannot check every object under the prefix. So check the read permission for one random key there. Only a
    // policy that covers the whole prefix will allow such a key.
    const key = `${prefix}${randomUUID()}`
    const mayRead = READS.some((action) => permissions.allows({ action, bucket, key }))
    if (!mayRead || permissions.denies({ action: 's3:GetObject', bucket, key })) throw accessDenied()
    await slices.pause()
  }
}

const READS = ['s3:GetObject', 's3:GetObjectVersion', 's3:GetObjectVersionForReplication'] as const

/**
 * Parses one `Rule` of a replication configuration, and checks that its destination exists.
 * @throws S3Error MalformedXML, InvalidArgument, InvalidRequest, NotImplemented
 */
function parseRule(rule: XmlElement, { bucket, now }: Call): ReplicationRule {
  const [status, destination] = [childText(rule, 'Status'), child(rule, 'Destination')]
  const [filterElement, prefix] = [child(rule, 'Filter'), childText(rule, 'Prefix', true)]
  const arn = destination === undefined ? undefined : childText(destination, 'Bucket')
  if (
    (status !== 'Enabled' && status !== 'Disabled') ||
    destination === undefined ||
    arn === undefined ||
    (filterElement !== undefined && prefix !== undefined)
  )
    throw malformedXml()
  if (isEnabled(rule, 'ExistingObjectReplication')) throw notImplemented('ExistingObjectReplication')
  const unsupported = destination.children.find(
    (one) => !['Bucket', 'StorageClass', 'EncryptionConfiguration'].includes(one.name),
  )
  if (unsupported !== undefined) throw notImplemented(unsupported.name)
  const id = childText(rule, 'ID') || randomUUID()
  if (id.length > MAX_RULE_ID_CHARS)
    throw invalidArgument(`ID length should not exceed allowed limit of ${MAX_RULE_ID_CHARS}`, 'ID', id)
  const name = arn.startsWith(ARN) ? arn.slice(ARN.length) : ''
  if (bucket.configuration.destinations?.some((one) => one.name === name && one.writeBack !== true) !== true) {
    throw invalidRequest(
      `Destination bucket must exist. An operator adds it with ${command`anvil admin bucket add-destination ${bucket.name} --to URL`}.`,
    )
  }

  const filter = filterElement === undefined ? { prefix: prefix ?? '' } : parseFilter(filterElement)
  if (Buffer.byteLength(filter.prefix ?? '') > MAX_KEY_BYTES)
    throw invalidRequest(`The maximum size of a prefix is ${MAX_KEY_BYTES}.`)
  const withoutFilter = filterElement === undefined
  const deleteMarkers = withoutFilter || isEnabled(rule, 'DeleteMarkerReplication')
  if (deleteMarkers && filter.tags !== undefined)
    throw invalidRequest(
      'Delete marker replication is not supported if any Tag filter is specified. ' +
        'Please refer to S3 Developer Guide for more information.',
    )
  const priority = childText(rule, 'Priority') ?? '0'
  if (!/^\d{1,9}$/.test(priority)) throw malformedXml()
  const storageClass = childText(destination, 'StorageClass')
  // Accept any well-formed name, because the destination may have storage classes that Anvil does not know.
  if (storageClass !== undefined && !/^[A-Z_]{1,40}$/.test(storageClass)) throw malformedXml()
  const kmsKey = parseKmsKey(rule, destination)
  const present = bucket.configuration.replication?.rules.find((one) => one.destination === name)
  return {
    id,
    enabled: status === 'Enabled',
    priority: Number(priority),
    filter,
    destination: name,
    deleteMarkers,
    sinceMs: present?.sinceMs ?? now(),
    ...(withoutFilter && { withoutFilter }),
    ...(storageClass !== undefined && { storageClass }),
    ...(kmsKey !== undefined && { kmsKey }),
  }
}

/**
 * Whether the child element `name` has the Status `Enabled`. An empty Status counts as disabled, because MinIO's Go
 * client sends that for options that are not set.
 * @throws S3Error MalformedXML
 */
function isEnabled(within: XmlElement, name: string): boolean {
  const one = child(within, name)
  const status = one === undefined ? 'Disabled' : childText(one, 'Status')
  if (status !== 'Enabled' && status !== 'Disabled' && status !== '') throw malformedXml()
  return status === 'Enabled'
}

function parseFilter(filter: XmlElement): ReplicationRule['filter'] {
  // MinIO's Go client always sends Prefix, And and Tag, even if they are not set. Ignore the empty ones.
  const children = filter.children.length > 1 ? filter.children.filter((one) => !isEmpty(one)) : filter.children
  if (children.length > 1) throw malformedXml('several conditions of a Filter must be in an And')
  const conditions = children.find(({ name }) => name === 'And') ?? { ...filter, children }
  const tags = conditions.children.filter(({ name }) => name === 'Tag')
  const prefix = childText(conditions, 'Prefix', true)
  return {
    ...(prefix !== undefined && { prefix }),
    ...(tags.length > 0 && { tags: parseTagSet({ name: 'TagSet', children: tags, text: '' }, 'filter') }),
  }
}

const isEmpty = ({ text, children }: XmlElement): boolean => text === '' && children.length === 0

/**
 * Returns the KMS key for the replicas, or undefined if the rule has none. As on AWS, a rule for SSE-KMS objects must
 * both enable SseKmsEncryptedObjects and name this key.
 */
function parseKmsKey(rule: XmlElement, destination: XmlElement): string | undefined {
  const criteria = child(rule, 'SourceSelectionCriteria')
  if (criteria !== undefined && isEnabled(criteria, 'ReplicaModifications'))
    throw notImplemented('ReplicaModifications')
  const encryption = child(destination, 'EncryptionConfiguration')
  const key = encryption === undefined ? undefined : childText(encryption, 'ReplicaKmsKeyID')
  const wanted = criteria !== undefined && isEnabled(criteria, 'SseKmsEncryptedObjects')
  if (wanted !== (key !== undefined))
    throw invalidRequest('SseKmsEncryptedObjects and EncryptionConfiguration must be specified together.')
  if (key !== undefined && (key.length > MAX_ARN_CHARS || !/^[ -~]*$/.test(key)))
    throw invalidArgument('The ReplicaKmsKeyID is not valid', 'ReplicaKmsKeyID', key)
  return key
}

function ruleXml({
  id,
  enabled,
  priority,
  filter: { prefix, tags = {} },
  withoutFilter,
  destination,
  deleteMarkers,
  storageClass,
  kmsKey,
}: ReplicationRule): string {
  const conditions = [
    element('Prefix', prefix),
    ...Object.entries(tags).map(([key, value]) => parent('Tag', element('Key', key) + element('Value', value))),
  ].filter((one) => one !== '')
  const status = (name: string, value: boolean): string =>
    parent(name, element('Status', value ? 'Enabled' : 'Disabled'))
  return parent(
    'Rule',
    element('ID', id) +
      (withoutFilter === true
        ? element('Prefix', prefix)
        : element('Priority', priority) +
          parent('Filter', conditions.length > 1 ? parent('And', conditions.join('')) : conditions.join(''))) +
      element('Status', enabled ? 'Enabled' : 'Disabled') +
      (kmsKey === undefined ? '' : parent('SourceSelectionCriteria', status('SseKmsEncryptedObjects', true))) +
      parent(
        'Destination',
        element('Bucket', `${ARN}${destination}`) +
          element('StorageClass', storageClass) +
          (kmsKey === undefined ? '' : parent('EncryptionConfiguration', element('ReplicaKmsKeyID', kmsKey))),
      ) +
      (withoutFilter === true ? '' : status('DeleteMarkerReplication', deleteMarkers)),
  )
}
