/** Reads, describes and edits the XML of one lifecycle rule. An edit changes only the elements that it names. */
import { parseIsoDate } from '../../../../shared/dates.ts'
import type { LifecycleFilter, LifecycleRule, Transition } from '../../../../shared/s3/lifecycle.ts'
import { all, child, parseXml, text, xml } from '../../../api/xml.ts'
import { count } from '../../../ui/format.ts'

export function readRule(rule: Element): LifecycleRule {
  const conditions = conditionsOf(rule)
  const tags = all(conditions, 'Tag').map((tag) => [text(tag, 'Key'), text(tag, 'Value')] as const)
  const [sizeAbove, sizeBelow] = [
    numberIn(conditions, 'ObjectSizeGreaterThan'),
    numberIn(conditions, 'ObjectSizeLessThan'),
  ]
  const [expiration, noncurrent] = [child(rule, 'Expiration'), child(rule, 'NoncurrentVersionExpiration')]
  const keep = numberIn(noncurrent, 'NewerNoncurrentVersions')
  const uploads = numberIn(child(rule, 'AbortIncompleteMultipartUpload'), 'DaysAfterInitiation')
  return {
    id: text(rule, 'ID'),
    enabled: text(rule, 'Status') === 'Enabled',
    filter: {
      prefix: text(conditions, 'Prefix'),
      ...(tags.length > 0 && { tags: Object.fromEntries(tags) }),
      ...(sizeAbove !== undefined && { sizeAbove }),
      ...(sizeBelow !== undefined && { sizeBelow }),
    },
    ...(expiration !== undefined && { expiration: readExpiration(expiration) }),
    ...(noncurrent !== undefined && {
      noncurrent: { days: numberIn(noncurrent, 'NoncurrentDays') ?? 0, ...(keep !== undefined && { keep }) },
    }),
    ...(uploads !== undefined && { abortUploadsAfterDays: uploads }),
    transitions: all(rule, 'Transition').map(readTransition),
    noncurrentTransitions: all(rule, 'NoncurrentVersionTransition').map(readTransition),
  }
}

function readTransition(action: Element): Transition {
  const days = numberIn(action, 'Days') ?? numberIn(action, 'NoncurrentDays')
  const when = days === undefined ? { dateMs: parseIsoDate(text(action, 'Date'))! } : { days }
  return { ...when, storageClass: text(action, 'StorageClass') }
}

function readExpiration(expiration: Element): NonNullable<LifecycleRule['expiration']> {
  const [days, dateMs] = [numberIn(expiration, 'Days'), parseIsoDate(text(expiration, 'Date'))]
  if (days !== undefined) return { days }
  return dateMs === null ? { deleteMarkers: text(expiration, 'ExpiredObjectDeleteMarker') === 'true' } : { dateMs }
}

function numberIn(parent: Element | undefined, name: string): number | undefined {
  return parent === undefined || child(parent, name) === undefined ? undefined : Number(text(parent, name))
}

/** Returns the element that holds the conditions. In the older form of a rule, that is the rule itself. */
function conditionsOf(rule: Element): Element {
  const filter = child(rule, 'Filter')
  return filter === undefined ? rule : (child(filter, 'And') ?? filter)
}

/** Says what the rule moves and deletes, such as `Deletes objects after 30 days`. */
export function effectsOf(rule: LifecycleRule): string {
  const {
    expiration = {},
    noncurrent,
    abortUploadsAfterDays: uploads,
    transitions = [],
    noncurrentTransitions = [],
  } = rule
  const { days, dateMs, deleteMarkers } = expiration
  const kept = noncurrent?.keep === undefined ? '' : ` (the newest ${noncurrent.keep} stay)`
  const what = [
    days !== undefined && `objects after ${count(days, 'day')}`,
    dateMs !== undefined && `objects ${fromText(dateMs)}`,
    deleteMarkers === true && 'delete markers that have no versions',
    noncurrent !== undefined && `old versions after ${count(noncurrent.days, 'day')}${kept}`,
    uploads !== undefined && `unfinished uploads after ${count(uploads, 'day')}`,
  ].filter((one) => one !== false)
  const moves = [
    ...transitions.map((one) => `objects ${moveText(one)}`),
    ...noncurrentTransitions.map((one) => `old versions ${moveText(one)}`),
  ]
  if (moves.length === 0) return `Deletes ${what.join(', ') || 'nothing'}`
  return `Moves ${moves.join(', ')}${what.length === 0 ? '' : `. Deletes ${what.join(', ')}`}`
}

const fromText = (dateMs: number): string => `from ${new Date(dateMs).toISOString().slice(0, 10)} on`

const moveText = ({ days, dateMs, storageClass }: Transition): string =>
  `to ${storageClass} ${days === undefined ? fromText(dateMs!) : `after ${count(days, 'day')}`}`

/** Describes each condition of a filter but its prefix, such as `with the tag kind: draft`. */
export const tagsAndSizesOf = ({ tags = {}, sizeAbove, sizeBelow }: LifecycleFilter): string[] => [
  ...Object.entries(tags).map(([key, value]) => `with the tag ${key}${value === '' ? '' : `: ${value}`}`),
  ...(sizeAbove === undefined ? [] : [`larger than ${count(sizeAbove, 'byte')}`]),
  ...(sizeBelow === undefined ? [] : [`smaller than ${count(sizeBelow, 'byte')}`]),
]

/** Says which objects the rule is for. */
export function scopeOf({ filter }: LifecycleRule): string {
  const { prefix = '' } = filter
  return [prefix === '' ? 'All objects' : `Names that begin with ${prefix}`, ...tagsAndSizesOf(filter)].join(', ')
}

/** The parts of a rule that the console edits. An empty number of days means that the rule has no such action. */
export interface RuleFields {
  name: string
  status: 'Enabled' | 'Disabled'
  prefix: string
  objects: string
  versions: string
  uploads: string
}

export const fieldsOf = (rule: LifecycleRule): RuleFields => ({
  name: rule.id,
  status: rule.enabled ? 'Enabled' : 'Disabled',
  prefix: rule.filter.prefix ?? '',
  objects: String(rule.expiration?.days ?? ''),
  versions: String(rule.noncurrent?.days ?? ''),
  uploads: String(rule.abortUploadsAfterDays ?? ''),
})

export const emptyRule = (): Element => parseXml(xml('Rule', xml('Filter'), xml('Status', 'Enabled')).markup)

/** Returns a copy of the rule with these fields. Fields that already have their value are not touched. */
export function edited(original: Element, fields: Partial<RuleFields>): Element {
  const rule = original.cloneNode(true) as Element
  const before = fieldsOf(readRule(rule))
  const after = { ...before, ...fields }
  if (after.name !== before.name) ensure(rule, 'ID').textContent = after.name
  ensure(rule, 'Status').textContent = after.status
  if (after.prefix !== before.prefix) setPrefix(rule, after.prefix)
  for (const [field, action, days] of [
    ['objects', 'Expiration', 'Days'],
    ['versions', 'NoncurrentVersionExpiration', 'NoncurrentDays'],
    ['uploads', 'AbortIncompleteMultipartUpload', 'DaysAfterInitiation'],
  ] as const) {
    if (after[field] === before[field]) continue
    // An Expiration has only one child, so the days replace a date or the removal of delete markers.
    if (after[field] === '' || field === 'objects') child(rule, action)?.remove()
    if (after[field] !== '') ensure(ensure(rule, action), days).textContent = String(Number(after[field]))
  }
  return rule
}

function setPrefix(rule: Element, prefix: string): void {
  const conditions = conditionsOf(rule)
  ensure(conditions, 'Prefix').textContent = prefix
  // Several conditions of a Filter must be in an And.
  if (conditions.localName === 'Filter' && conditions.children.length > 1) {
    const several = [...conditions.children]
    ensure(conditions, 'And').append(...several)
  }
}

/**
 * S3 refuses a list that mixes rules with a Filter and rules of the older form, which have only a Prefix. In such a
 * list, this function moves each older rule's Prefix into a Filter. That selects the same objects.
 */
export function inOneForm(rules: Element[]): Element[] {
  if (rules.every((rule) => child(rule, 'Filter') === undefined)) return rules
  for (const rule of rules) {
    const prefix = child(rule, 'Prefix')
    if (prefix !== undefined) ensure(rule, 'Filter').append(prefix)
  }
  return rules
}

/** Returns the child with this name, and adds it if it is missing. */
const ensure = (parent: Element, name: string): Element =>
  child(parent, name) ?? parent.appendChild(parent.ownerDocument.createElementNS(parent.namespaceURI, name))
