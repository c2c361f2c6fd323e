/**
 * What S3 does with the keys of one bucket, if requests come one after the other. It is pure: a step takes a state, and
 * returns every state that can follow and fits what the client was told.
 *
 * A store chooses version ids and ETags. The model takes them from the answers. After a write without an answer they
 * are UNKNOWN, until a read shows them. In the same way, a transition enters the state only when a read shows it.
 */
import { STANDARD, STORAGE_CLASSES } from '../../src/shared/s3/storage-classes.ts'
import { type Content, digestOf, sizeOf, slice } from './content.ts'
import { type Condition, type Entry, EXPIRING, type Name, type Operation, type Told } from './operations.ts'

export const UNKNOWN = '?'

export interface Version {
  id: string
  /** null: a delete marker. */
  content: Content | null
  etag: string
  /** Its user metadata. */
  label: string
  tags: string
  retention: number
  hold: boolean
  /** What its write asked for, or what a read has shown since. */
  storageClass: string
  /** It was not written before this time. */
  sinceMs: number
}

type Written = Pick<Version, 'content' | 'label' | 'tags'>

export interface State {
  versioning: 'Off' | 'Enabled' | 'Suspended'
  /** Clients turn versioning on and suspend it. */
  switches: boolean
  /** The class to which a lifecycle rule moves these keys. @default none */
  movesTo?: string
  /** The newest first. */
  keys: Readonly<Record<string, readonly Version[]>>
  /** What copies have read, and not written yet. */
  held: Readonly<Record<string, Written>>
}

export type Step = (state: State) => State[]

/** Like S3, a copy first reads its source, and later writes. Everything else happens at one moment. */
export function stepsOf(entry: Entry): Step[] {
  const { operation, told } = entry
  if (told?.code === 'ConditionalRequestConflict') return []
  if (operation.kind !== 'copy') return [(state) => stepOf(state, operation, entry)]
  const name = `${entry.client} ${entry.beganMs}`
  const read: Step = (state) => onObject(state, operation.source, told, (source) => [holding(state, name, source)])
  return told !== null && /^(NoSuchVersion|InvalidRequest|MethodNotAllowed)$/.test(told.code)
    ? [read]
    : [read, (state) => writeCopy(state, name, operation, entry)]
}

/**
 * What the lifecycle rule may do until then, one deletion at a time. A noncurrent version goes only just before an
 * operation that would notice it. Otherwise, every subset of such versions would be a state.
 * @param next the entries that can come next
 */
export function expiries(state: State, untilMs: number, dayMs: number, next: readonly Entry[]): State[] {
  return Object.entries(state.keys).flatMap(([key, versions]) =>
    versions.flatMap((version, at) => {
      if (version.tags !== EXPIRING || version.sinceMs + dayMs > untilMs) return []
      if (at === 0) return [markDeleted(state, key, UNKNOWN, version.sinceMs)]
      if (version.hold || version.retention > 0 || !next.some((entry) => wouldNotice(entry, key, versions, at)))
        return []
      return [withVersions(state, key, versions.toSpliced(at, 1))]
    }),
  )
}

/** Whether it matters to the entry that the noncurrent version `at` is gone. */
function wouldNotice({ operation, told }: Entry, key: string, versions: readonly Version[], at: number): boolean {
  const { id } = versions[at]!
  const name = 'source' in operation ? operation.source : operation
  if (!('key' in name) || name.key !== key) return false
  if (operation.kind === 'listVersions') {
    // The versions that a listing lacks go one after the other.
    const isMissing = (version: Version): boolean =>
      version.id !== UNKNOWN && told?.versions?.some(({ versionId }) => versionId === version.id) === false
    return id === UNKNOWN || versions.findLastIndex(isMissing) === at
  }
  const named = 'versionId' in name ? name.versionId : undefined
  // Deleting the current version makes the next one current.
  return named === id || (operation.kind === 'delete' && at === 1 && named === versions[0]!.id)
}

function stepOf(state: State, operation: Exclude<Operation, { kind: 'copy' }>, entry: Entry): State[] {
  const { told } = entry
  switch (operation.kind) {
    case 'put':
      return write(state, operation, operation, entry)
    case 'complete': {
      const copied = operation.isCopied ? state.held[operation.upload]?.content : []
      if (copied == null) return []
      return write(
        state,
        operation,
        { content: [...operation.before, ...copied], label: operation.label, tags: '' },
        entry,
      )
    }
    case 'copyPart':
      return onObject(state, operation.source, told, (source) => {
        const [start, end] = operation.range ?? [0, sizeOf(source.content!)]
        if (end > sizeOf(source.content!)) return refused(state, told, 'InvalidArgument')
        const content = slice(source.content!, start, end)
        return fits(told, { digest: () => digestOf(content) })
          ? [holding(state, operation.upload, { content, label: '', tags: '' })]
          : []
      })
    case 'append':
      return append(state, operation, entry)
    case 'rename':
      return rename(state, operation, told)
    case 'tag':
      return change(state, operation, told, () => ({ tags: operation.tags }))
    case 'hold':
      return change(state, operation, told, () => ({ hold: operation.hold }))
    case 'retain':
      return change(state, operation, told, ({ retention }) =>
        operation.retention < retention && !operation.bypass ? null : { retention: operation.retention },
      )
    case 'delete':
      return remove(state, operation, entry)
    case 'versioning':
      return fits(told, {}) ? [{ ...state, versioning: operation.status }] : []
    case 'get':
    case 'getTags':
      return read(state, operation, told!)
    case 'listVersions':
      return list(state, operation.key, told!)
  }
}

const versionsOf = ({ keys }: State, key: string): readonly Version[] => keys[key] ?? []
const withVersions = (state: State, key: string, versions: readonly Version[]): State => ({
  ...state,
  keys: { ...state.keys, [key]: versions },
})

const holding = (state: State, name: string, { content, label, tags }: Written): State => ({
  ...state,
  held: { ...state.held, [name]: { content, label, tags } },
})

/** undefined if the key has no version, or a delete marker hides it. */
function currentOf(state: State, key: string): Version | undefined {
  const [newest] = versionsOf(state, key)
  return newest?.content === null ? undefined : newest
}

/** The state stays as it is, if the client was told this, or nothing. */
const refused = (state: State, told: Told | null, ...codes: string[]): State[] =>
  told === null || codes.includes(told.code) ? [state] : []

type Expected = { [Field in keyof Told]?: Told[Field] | (() => Told[Field]) }

/** Whether the client was told of a success with these values, or nothing. */
function fits(told: Told | null, expected: Expected): boolean {
  if (told === null) return true
  return (
    told.code === '' &&
    Object.entries(expected).every(([field, value]) => {
      const given = told[field as keyof Told]
      return given === undefined || value === UNKNOWN || given === (typeof value === 'function' ? value() : value)
    })
  )
}

/** Runs `then` with the version that is named, unless there is none. */
function onObject(
  state: State,
  { key, versionId }: Name,
  told: Told | null,
  then: (version: Version) => State[],
): State[] {
  const version =
    versionId === undefined ? currentOf(state, key) : versionsOf(state, key).find(({ id }) => id === versionId)
  if (version === undefined)
    return refused(
      state,
      told,
      versionId === undefined ? 'NoSuchKey' : 'NoSuchVersion',
      ...(versionId === 'null' ? ['NoSuchKey'] : []),
    )
  return version.content === null ? refused(state, told, 'MethodNotAllowed', 'InvalidRequest') : then(version)
}

/** Runs `then` if the condition holds. With an ETag that nobody knows, it may hold or not. */
function when(
  state: State,
  key: string,
  { ifMatch, ifNoneMatch }: Condition,
  told: Told | null,
  then: () => State[],
): State[] {
  const current = currentOf(state, key)
  const failed = refused(state, told, 'PreconditionFailed')
  if (ifNoneMatch === true && current !== undefined) return failed
  if (typeof ifNoneMatch === 'string' && current !== undefined)
    return current.etag === UNKNOWN ? [...failed, ...then()] : current.etag === ifNoneMatch ? failed : then()
  if (ifMatch === undefined) return then()
  if (current === undefined) return refused(state, told, 'NoSuchKey')
  return current.etag === UNKNOWN ? [...failed, ...then()] : current.etag === ifMatch ? then() : failed
}

/** Without versioning, or while it is suspended, the new version replaces the `null` version. */
function push(state: State, key: string, version: Version): State {
  const isNull = state.versioning !== 'Enabled'
  const kept = versionsOf(state, key).filter(({ id }) => !isNull || id !== 'null')
  return withVersions(state, key, [{ ...version, id: isNull ? 'null' : version.id }, ...kept])
}

/** Whether the id that was told is one that a new version can have. */
const isNewId = ({ versioning }: State, told: Told | null): boolean =>
  told?.versionId === undefined || (told.versionId === 'null') === (versioning !== 'Enabled')

const UNLOCKED = { retention: 0, hold: false }

function write(
  state: State,
  { key, condition, storageClass = STANDARD }: { key: string; condition: Condition; storageClass?: string },
  { content, label, tags }: Written,
  { told, beganMs }: Entry,
): State[] {
  return when(state, key, condition, told, () => {
    if (!fits(told, {}) || !isNewId(state, told)) return []
    return [
      push(state, key, {
        id: told?.versionId ?? UNKNOWN,
        content,
        etag: told?.etag ?? UNKNOWN,
        label,
        tags,
        ...UNLOCKED,
        storageClass,
        sinceMs: beganMs,
      }),
    ]
  })
}

function writeCopy(state: State, name: string, operation: Extract<Operation, { kind: 'copy' }>, entry: Entry): State[] {
  const { [name]: source, ...held } = state.held
  // Reading the source has failed.
  if (source === undefined) return [state]
  const { key, source: from, label = source.label } = operation
  // A copy onto itself must not bring back bytes that were replaced or appended to meanwhile.
  const current = currentOf(state, key)
  const isStale =
    from.key === key &&
    from.versionId === undefined &&
    (current === undefined || digestOf(current.content!) !== digestOf(source.content!))
  return isStale ? [] : write({ ...state, held }, operation, { ...source, label }, entry)
}

function append(state: State, { key, content, offset }: Extract<Operation, { kind: 'append' }>, entry: Entry): State[] {
  const { told, beganMs } = entry
  const current = currentOf(state, key)
  const wrong = refused(state, told, 'InvalidWriteOffset')
  // A node refuses appends from the moment when it learns that versioning is being turned on.
  if (told?.code === 'InvalidBucketState') return state.switches ? [state] : []
  if (current === undefined)
    return offset === 0 ? write(state, { key, condition: {} }, { content, label: '', tags: '' }, entry) : wrong
  if (offset !== sizeOf(current.content!)) return wrong
  if (state.versioning !== 'Off') return refused(state, told)
  const grown = {
    ...current,
    content: [...current.content!, ...content],
    etag: told?.etag ?? UNKNOWN,
    sinceMs: beganMs,
  }
  return fits(told, { size: sizeOf(grown.content) }) ? [withVersions(state, key, [grown])] : []
}

function rename(
  state: State,
  { key, from, condition }: Extract<Operation, { kind: 'rename' }>,
  told: Told | null,
): State[] {
  if (state.versioning !== 'Off') return refused(state, told, 'InvalidBucketState')
  return onObject(state, { key: from }, told, (source) =>
    when(state, key, condition, told, () =>
      fits(told, {}) ? [withVersions(withVersions(state, from, []), key, [source])] : [],
    ),
  )
}

/** @param changed null if a lock forbids it */
function change(
  state: State,
  name: Name,
  told: Told | null,
  changed: (version: Version) => Partial<Version> | null,
): State[] {
  return onObject(state, name, told, (version) => {
    const fields = changed(version)
    if (fields === null) return refused(state, told, 'AccessDenied')
    return fits(told, {}) ? [replaced(state, name.key, version, fields)] : []
  })
}

const replaced = (state: State, key: string, version: Version, fields: Partial<Version>): State =>
  withVersions(
    state,
    key,
    versionsOf(state, key).map((one) => (one === version ? { ...one, ...fields } : one)),
  )

function markDeleted(state: State, key: string, id: string, sinceMs: number): State {
  if (state.versioning === 'Off') return withVersions(state, key, [])
  return push(state, key, {
    id,
    content: null,
    etag: '',
    label: '',
    tags: '',
    ...UNLOCKED,
    storageClass: STANDARD,
    sinceMs,
  })
}

function remove(
  state: State,
  { key, versionId, condition, bypass }: Extract<Operation, { kind: 'delete' }>,
  { told, beganMs }: Entry,
): State[] {
  if (versionId === undefined) {
    return when(state, key, condition, told, () =>
      fits(told, {}) && isNewId(state, told) ? [markDeleted(state, key, told?.versionId ?? UNKNOWN, beganMs)] : [],
    )
  }
  const versions = versionsOf(state, key)
  const version = versions.find(({ id }) => id === versionId)
  if (version !== undefined && (version.hold || (version.retention > 0 && !bypass)))
    return refused(state, told, 'AccessDenied')
  return fits(told, {})
    ? [
        withVersions(
          state,
          key,
          versions.filter((one) => one !== version),
        ),
      ]
    : []
}

/** The class that the version has if the rule has moved it in time for a read that shows `shown`. */
function classSeen({ movesTo }: State, { storageClass, content }: Version, shown: string | undefined): string {
  if (movesTo === undefined || shown !== movesTo || sizeOf(content ?? []) === 0) return storageClass
  return STORAGE_CLASSES.indexOf(storageClass) < STORAGE_CLASSES.indexOf(movesTo) ? movesTo : storageClass
}

function read(state: State, operation: Extract<Operation, { kind: 'get' | 'getTags' }>, told: Told): State[] {
  return onObject(state, operation, told, (version) => {
    const { id, content, etag, label, tags, retention, hold } = version
    const size = sizeOf(content!)
    const range = operation.kind === 'get' ? operation.range : undefined
    if (range !== undefined && range[0] >= size) return refused(state, told, 'InvalidRange')
    const digest = (): string => digestOf(slice(content!, ...(range ?? [0, size])))
    const storageClass = classSeen(state, version, told.storageClass)
    if (!fits(told, { versionId: id, etag, size, label, tags, retention, hold, storageClass, digest })) return []
    return [
      replaced(state, operation.key, version, { id: told.versionId ?? id, etag: told.etag ?? etag, storageClass }),
    ]
  })
}

function list(state: State, key: string, { code, versions: listed = [] }: Told): State[] {
  const versions = versionsOf(state, key).map((version, at) => ({
    ...version,
    storageClass: classSeen(state, version, listed[at]?.storageClass),
  }))
  const isSame = ({ id, content, etag, storageClass }: Version, at: number): boolean =>
    (content === null) === (listed[at]!.etag === undefined) &&
    fits({ code, ...listed[at] }, { versionId: id, etag, size: sizeOf(content ?? []), storageClass })
  if (listed.length !== versions.length || !versions.every(isSame)) return []
  return [
    withVersions(
      state,
      key,
      versions.map((version, at) => ({ ...version, id: listed[at]!.versionId, etag: listed[at]!.etag ?? '' })),
    ),
  ]
}
