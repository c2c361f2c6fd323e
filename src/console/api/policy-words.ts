/** Describes policies in plain words, and adds simple grants to them. */
import { literal } from '../../main/access/pattern.ts'

export interface Statement {
  Sid?: string
  Effect: 'Allow' | 'Deny'
  Principal?: unknown
  NotPrincipal?: unknown
  Action?: string | string[]
  NotAction?: string | string[]
  Resource?: string | string[]
  NotResource?: string | string[]
  Condition?: Record<string, unknown>
}
export interface PolicyDocument {
  Version: string
  Statement: Statement[]
}

export type Level = 'read' | 'write' | 'all'

const READ = ['s3:GetObject', 's3:GetObjectVersion', 's3:ListBucket']
/** The S3 actions that each access level allows in a bucket. */
export const LEVELS: Readonly<Record<Level, readonly string[]>> = {
  read: READ,
  write: [...READ, 's3:PutObject', 's3:DeleteObject', 's3:AbortMultipartUpload', 's3:ListMultipartUploadParts'],
  all: ['s3:*'],
}
export const LEVEL_NAMES: Readonly<Record<Level, string>> = {
  read: 'Read',
  write: 'Read and write',
  all: 'Everything, including settings',
}

export const parsed = (document: string): PolicyDocument => {
  if (document === '') return { Version: '2012-10-17', Statement: [] }
  const { Statement, ...others } = JSON.parse(document) as { Version: string; Statement: Statement | Statement[] }
  return { ...others, Statement: [Statement].flat() }
}
export const written = (policy: PolicyDocument): string => JSON.stringify(policy, null, 2)

export interface Grant {
  /** An ARN, an account, or `*` for everybody. */
  who: string
  level: Level
  /** The grant covers the keys that begin with this text. It is '' for the whole bucket. */
  folder: string
}

/**
 * Turns a folder as people type it into a prefix. `holiday`, `/holiday/*` and `s3://photos/holiday/` all become
 * `holiday/`, which does not cover `holiday-private/`. Only `holiday*` becomes `holiday`.
 */
export function prefixOf(bucket: string, typed: string): string {
  const [, named = bucket, path = ''] = /^(?:s3:\/\/([^/]*))?\/*(.*)$/s.exec(typed.trim())!
  if (named !== bucket) throw new Error(`This folder is not in the bucket ${bucket}.`)
  if (path.endsWith('*')) return path.slice(0, -1)
  return path === '' || path.endsWith('/') ? path : `${path}/`
}

/** Adds a grant to a policy, unless the policy has the grant already. */
export function withGrant(document: string, bucket: string, { who, level, folder }: Grant): string {
  const policy = parsed(document)
  const arn = `arn:aws:s3:::${bucket}`
  if (literal(folder) !== folder && policy.Version !== '2012-10-17')
    throw new Error('For a folder with *, ? or $ in its name, set the Version of the policy to 2012-10-17.')
  const granted: Statement[] =
    folder === '' || level === 'all'
      ? [{ Effect: 'Allow', Principal: principal(who), Action: [...LEVELS[level]], Resource: [arn, `${arn}/*`] }]
      : folderStatements(principal(who), level, arn, `${literal(folder)}*`)
  const isThere = rowsOf(policy).some(({ statements }) => keyOf(statements) === keyOf(granted))
  return written(isThere ? policy : { ...policy, Statement: [...policy.Statement, ...granted] })
}

/** Access to a folder takes two statements: one for its objects, and one for listing it. */
const folderStatements = (Principal: unknown, level: Level, arn: string, pattern: string): Statement[] => [
  {
    Effect: 'Allow',
    Principal,
    Action: LEVELS[level].filter((action) => action !== 's3:ListBucket'),
    Resource: `${arn}/${pattern}`,
  },
  {
    Effect: 'Allow',
    Principal,
    Action: 's3:ListBucket',
    Resource: arn,
    Condition: { StringLike: { 's3:prefix': pattern } },
  },
]

/** Removes the statements of a row. Returns '' if no statement is left. */
export function withoutRow(document: string, { statements }: Row): string {
  const policy = parsed(document)
  const rows = rowsOf(policy)
  const removed = rows.filter((row) => keyOf(row.statements) === keyOf(statements)).flatMap((row) => row.statements)
  const left = policy.Statement.filter((statement) => !removed.includes(statement))
  return left.length === 0 ? '' : written({ ...policy, Statement: left })
}

const principal = (who: string): unknown => (who === '*' ? '*' : { AWS: who })

export interface Words {
  who: string
  /** Such as `may read and write photos/holiday`. The words never say less than an Allow gives. */
  may: string
  denies: boolean
  /** Whether the policy statement has conditions. The description in plain words leaves them out. */
  conditional: boolean
}

export interface Row extends Words {
  statements: Statement[]
}

/**
 * Describes a policy. Each statement is a row, but the two statements of a folder's grant share one row.
 * @param account the reader's account. Users and roles of other accounts are then named with their account.
 */
export function rowsOf({ Statement: all }: PolicyDocument, account?: string): Row[] {
  const rows: Row[] = []
  for (let at = 0; at < all.length; at += rows.at(-1)!.statements.length) {
    const statement = all[at]!
    const pair = all.slice(at, at + 2)
    // Only a resource that ends in `*` can be the grant of a folder.
    const [, arn = '', pattern = ''] = /^([^/]+)\/(.*\*)$/s.exec(list(statement.Resource)[0] ?? '') ?? []
    const level = (['read', 'write'] as const).find(
      (one) => keyOf(pair) === keyOf(folderStatements(statement.Principal, one, arn, pattern)),
    )
    rows.push(
      level === undefined
        ? { ...inWords(statement, account), statements: [statement] }
        : { ...inWords({ ...statement, Action: [...LEVELS[level]] }, account), statements: pair },
    )
  }
  return rows
}

/** Returns a key for comparing statements. It ignores the Sid and the order of fields, and treats `[x]` as `x`. */
const keyOf = (statements: readonly Statement[]): string =>
  JSON.stringify(statements, (name, value: unknown) => {
    if (name === 'Sid') return undefined
    if (Array.isArray(value)) return value.length === 1 && typeof value[0] === 'string' ? value[0] : value
    if (typeof value !== 'object' || value === null) return value
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
  })

export function inWords(statement: Statement, account?: string): Words {
  const { Effect, Principal, NotPrincipal, Resource, NotResource, Condition } = statement
  const where = Resource === undefined ? `everything except ${exceptions(list(NotResource))}` : places(list(Resource))
  return {
    who: NotPrincipal === undefined ? whoIs(Principal, account) : `everybody but ${whoIs(NotPrincipal, account)}`,
    may: mayDo(statement, where),
    denies: Effect === 'Deny',
    conditional: Condition !== undefined,
  }
}

const list = (value: string | string[] | undefined): string[] => (value === undefined ? [] : [value].flat())

function whoIs(value: unknown, account?: string): string {
  if (value === '*' || value === undefined) return 'Everybody'
  const names = Object.values(value as Record<string, string | string[]>).flat()
  const shortName = (arn: string): string => {
    const [, owner, name] = /^arn:aws:(?:iam|sts)::(\d+):(?:user|role|assumed-role)\/(.+)$/.exec(arn) ?? []
    if (name === undefined) return arn.replace(/^(?:arn:aws:iam::)?(\d{12})(?::root)?$/, 'account $1')
    return account === undefined || owner === account ? name : `${name} of account ${owner}`
  }
  return names.includes('*') ? 'Everybody' : names.map(shortName).join(', ')
}

/** The actions that the word "read" covers. */
const READING = [...READ, 's3:GetObjectAttributes', 's3:ListBucketVersions', 's3:GetBucketLocation']

function mayDo({ Effect, Action, NotAction, Resource }: Statement, where: string): string {
  const may = Effect === 'Deny' ? 'may not' : 'may'
  const actions = list(Action)
  const names = list(Action ?? NotAction)
    .map((action) => action.replace(/^s3:/, ''))
    .join(', ')
  const everything = Effect === 'Deny' ? 'anything' : 'everything'
  if (Action === undefined) return `${may} do ${everything} except ${names} in ${where}`
  if (actions.includes('*') || actions.includes('s3:*')) {
    const hasBucket = list(Resource).some((resource) => !resource.includes('/'))
    return `${may} do ${everything} in ${where}${hasBucket ? ', including its settings' : ''}`
  }
  // A denial names its actions, because "may not read" would hide the ways of reading that stay allowed.
  if (Effect === 'Allow') {
    const isBetween = (least: readonly string[], most: readonly string[]): boolean =>
      least.every((action) => actions.includes(action)) && actions.every((action) => most.includes(action))
    if (isBetween(['s3:GetObject'], READING)) return `may read ${where}`
    if (isBetween(['s3:GetObject', 's3:PutObject', 's3:DeleteObject'], [...READING, ...LEVELS.write]))
      return `may read and write ${where}`
  }
  return `${may} use ${names} in ${where}`
}

/** Names the resources. A bucket that stands beside all of its objects is named once. */
const places = (resources: string[]): string =>
  [
    ...new Set(
      resources.filter((resource) => resource.includes('/') || !resources.includes(`${resource}/*`)).map(place),
    ),
  ].join(' and ')

/** Names the resources of a NotResource. `photos/*` does not except the bucket itself, whose settings stay open. */
const exceptions = (resources: string[]): string =>
  resources
    .map((resource) => (/^[^/*?]+\/\*$/.test(resource) ? `the objects in ${place(resource)}` : place(resource)))
    .join(' and ')

/** Shortens a resource for display: `arn:aws:s3:::photos/2024/*` becomes `photos/2024`. */
function place(resource: string): string {
  if (resource === '*') return 'all buckets'
  const pattern = resource.replace(/^arn:aws:s3:::/, '')
  const start = pattern.replace(/\*$/, '')
  if (/[*?]/.test(start.replace(ESCAPED, ''))) return `all names that match ${pattern}`
  const name = start.replace(ESCAPED, '$1')
  if (start === pattern) return `the ${name.includes('/') ? 'object' : 'bucket'} ${name}`
  return name.endsWith('/') ? name.slice(0, -1) : `all names that begin with ${name}`
}

/** Matches the characters that `literal` has escaped. */
const ESCAPED = /\$\{([*?$])\}/g
