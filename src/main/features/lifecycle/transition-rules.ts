/**
 * Parses, checks and writes the actions Transition and NoncurrentVersionTransition.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/lifecycle-transition-general-considerations.html
 *
 * AWS wants 30 days before a move to STANDARD_IA or ONEZONE_IA, as part of its prices. Anvil takes any number.
 */
import { MAX_KEPT_VERSIONS } from '../../../shared/limits.ts'
import { transitionsOf, type LifecycleRule, type Transition } from '../../../shared/s3/lifecycle.ts'
import { STORAGE_CLASSES } from '../../../shared/s3/storage-classes.ts'
import { commandLine } from '../../../shared/text/command.ts'
import { isoSeconds } from '../../s3/dates.ts'
import { invalidArgument, invalidRequest, malformedXml, notImplemented, S3Error } from '../../s3/errors.ts'
import { child, childText, type XmlElement } from '../../s3/xml/reader.ts'
import { element, parent } from '../../s3/xml/writer.ts'
import { midnightOf, positive, wholeNumber } from './numbers.ts'

type Transitions = Pick<LifecycleRule, 'transitions' | 'noncurrentTransitions'>

const TARGETS = STORAGE_CLASSES.slice(STORAGE_CLASSES.indexOf('STANDARD_IA'))
const ARCHIVE_CLASSES = ['GLACIER', 'DEEP_ARCHIVE']

/** @throws S3Error MalformedXML, InvalidArgument, InvalidRequest, NotImplemented */
export function parseTransitions(rule: XmlElement): Transitions {
  const all = (name: string, parse: (action: XmlElement) => Transition): Transition[] => {
    const parsed = rule.children.filter((one) => one.name === name).map(parse)
    if (new Set(parsed.map(({ storageClass }) => storageClass)).size < parsed.length)
      throw invalidRequest(`'StorageClass' must be different for '${name}' actions in same 'Rule'`)
    return parsed
  }
  const [transitions, noncurrentTransitions] = [
    all('Transition', parseCurrent),
    all('NoncurrentVersionTransition', parseNoncurrent),
  ]
  return {
    ...(transitions.length > 0 && { transitions }),
    ...(noncurrentTransitions.length > 0 && { noncurrentTransitions }),
  }
}

function parseCurrent(action: XmlElement): Transition {
  const [storageClass, days, date] = [targetOf(action), wholeNumber(action, 'Days'), childText(action, 'Date')]
  if ((days === undefined) === (date === undefined)) throw malformedXml('Transition needs one of Days and Date')
  return date === undefined ? { days: days!, storageClass } : { dateMs: midnightOf(date), storageClass }
}

function parseNoncurrent(action: XmlElement): Transition {
  const [storageClass, days] = [targetOf(action), wholeNumber(action, 'NoncurrentDays')]
  if (days === undefined) throw malformedXml('NoncurrentVersionTransition needs NoncurrentDays')
  if (child(action, 'NewerNoncurrentVersions') === undefined) return { days, storageClass }
  return { days, keep: positive(action, 'NewerNoncurrentVersions', MAX_KEPT_VERSIONS), storageClass }
}

function targetOf(action: XmlElement): string {
  const name = childText(action, 'StorageClass') ?? ''
  if (ARCHIVE_CLASSES.includes(name)) throw notImplemented(`${action.name} to ${name}`)
  if (!TARGETS.includes(name)) throw malformedXml(`${action.name}/StorageClass must be one of ${TARGETS.join(', ')}`)
  return name
}

/** Refuses a rule whose transitions could never take effect. @throws S3Error InvalidArgument, InvalidRequest */
export function checkOrder({
  transitions = [],
  noncurrentTransitions = [],
  expiration = {},
  noncurrent,
}: LifecycleRule): void {
  const current = [...transitions, expiration]
  if (current.some(({ days }) => days !== undefined) && current.some(({ dateMs }) => dateMs !== undefined))
    throw invalidRequest("Found mixed 'Date' and 'Days' based Expiration and Transition actions in lifecycle rule")
  const field = current.some(({ dateMs }) => dateMs !== undefined) ? 'Date' : 'Days'
  requireRising(transitions, expiration.days ?? expiration.dateMs, field, '')
  requireRising(noncurrentTransitions, noncurrent?.days, 'NoncurrentDays', 'NoncurrentVersion')
}

function requireRising(
  transitions: readonly Transition[],
  expiry: number | undefined,
  field: string,
  of: string,
): void {
  const steps = transitions
    .toSorted((a, b) => TARGETS.indexOf(a.storageClass) - TARGETS.indexOf(b.storageClass))
    .map(({ days, dateMs, storageClass }) => ({
      at: days ?? dateMs!,
      name: `${of}Transition action for ${storageClass}`,
    }))
  if (expiry !== undefined) steps.push({ at: expiry, name: `${of}Expiration action` })
  for (const [i, { at, name }] of steps.entries()) {
    const before = steps[i - 1]
    if (before !== undefined && at <= before.at)
      throw invalidArgument(
        `'${field}' in the ${name} must be greater than '${field}' in the ${before.name}`,
        field,
        field === 'Date' ? isoSeconds(at) : String(at),
      )
  }
}

/** Refuses rules that name a class which has no drives of its own, because they would move nothing. @throws S3Error */
export function requireDefinedClasses(rules: readonly LifecycleRule[], defined: readonly string[]): void {
  const missing = rules.flatMap(transitionsOf).find(({ storageClass }) => !defined.includes(storageClass))?.storageClass
  if (missing === undefined) return
  const message = `The storage class ${missing} is not defined in this region. An operator defines it with: ${commandLine`anvil admin class set ${missing}`}`
  throw defined.length === 0
    ? new S3Error('NotImplemented', 501, message)
    : new S3Error('InvalidStorageClass', 400, message, { elements: [['StorageClassRequested', missing]] })
}

export const transitionsXml = ({ transitions = [], noncurrentTransitions = [] }: Transitions): string =>
  [
    ...transitions.map(({ days, dateMs, storageClass }) =>
      parent(
        'Transition',
        (dateMs === undefined ? element('Days', days) : element('Date', isoSeconds(dateMs))) +
          element('StorageClass', storageClass),
      ),
    ),
    ...noncurrentTransitions.map(({ days, keep, storageClass }) =>
      parent(
        'NoncurrentVersionTransition',
        element('NoncurrentDays', days) +
          element('NewerNoncurrentVersions', keep) +
          element('StorageClass', storageClass),
      ),
    ),
  ].join('')
