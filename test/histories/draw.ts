/**
 * Chooses the next operation of a client. It goes by what all clients of the round were told, so that many conditions
 * hold.
 */
import type { Random } from '../chaos/random.ts'
import type { Content } from './content.ts'
import { type Condition, type Entry, EXPIRING, type Name, type Operation } from './operations.ts'

/** `switching`: it begins without versions, and the clients turn them on and suspend them. */
export type BucketKind = 'plain' | 'versioned' | 'locked' | 'suspended' | 'switching'

/** An upload is several requests, of which the model sees only the part copy and the completion. */
export type Choice =
  | Exclude<Operation['kind'], 'copyPart' | 'complete'>
  | 'copyOntoItself'
  | 'deleteVersion'
  | 'upload'
  | 'look'

const ALWAYS: readonly Choice[] = [
  'put',
  'copy',
  'copyOntoItself',
  'upload',
  'tag',
  'delete',
  'getTags',
  'listVersions',
]
const BY_KIND: Record<BucketKind, readonly Choice[]> = {
  plain: ['append', 'append', 'append', 'rename'],
  versioned: ['deleteVersion'],
  suspended: ['deleteVersion'],
  locked: ['deleteVersion', 'retain', 'hold'],
  switching: ['append', 'rename', 'deleteVersion', 'versioning', 'versioning'],
}

const SIZES = [
  { weight: 5, most: 16 },
  { weight: 2, most: 4096 },
  { weight: 4, most: 100_000 },
  { weight: 0.2, most: 2_500_000 },
]

/** Besides the class of the lifecycle rule, there are two from which it moves objects, and one from which it must not. */
const CLASSES = ['STANDARD', 'REDUCED_REDUNDANCY', 'STANDARD_IA', 'GLACIER_IR']

export class Draw {
  readonly keys: readonly string[]
  readonly #random: Random
  readonly #choices: readonly Choice[]
  readonly #entries: readonly Entry[]
  readonly #expires: boolean
  readonly #namesClasses: boolean

  /**
   * A round has only some kinds of operations, so that these meet often (Groce and others, "Swarm Testing", 2012).
   * @param entries the history so far
   */
  constructor(
    random: Random,
    entries: readonly Entry[],
    {
      kind,
      expires,
      without = [],
      looks = false,
      classes = false,
    }: { kind: BucketKind; expires: boolean; without?: readonly Choice[]; looks?: boolean; classes?: boolean },
  ) {
    const possible = [...ALWAYS, ...BY_KIND[kind], ...(looks ? ['look' as const] : [])].filter(
      (choice) => !without.includes(choice),
    )
    const some = random.chance(0.3) ? possible : random.some(possible, random.between(2, 4))
    this.#choices = [...some, ...some, 'get', 'get', ...(random.chance(0.5) ? ['put' as const] : [])]
    this.keys = ['a', 'b', 'c'].slice(0, random.between(1, 3))
    this.#random = random
    this.#entries = entries
    this.#expires = expires
    this.#namesClasses = classes && random.chance(0.5)
  }

  choice(): Choice {
    return this.#random.pick(this.#choices)
  }

  operation(choice: Exclude<Choice, 'upload'>): Operation {
    const random = this.#random
    const key = this.key()
    const encrypted = random.chance(0.15)
    switch (choice) {
      case 'put':
        return {
          kind: 'put',
          key,
          content: this.content(),
          label: this.label(),
          tags: this.#tags(),
          condition: this.condition(key),
          encrypted,
          storageClass: this.storageClass(),
        }
      case 'append':
        return { kind: 'append', key, content: this.content(1), offset: this.#lastSize(key) }
      case 'copy': {
        const source = this.name()
        const label =
          (source.key === key && source.versionId === undefined) || random.chance(0.5) ? this.label() : undefined
        return {
          kind: 'copy',
          key,
          source,
          label,
          condition: this.condition(key),
          encrypted,
          storageClass: this.storageClass(),
        }
      }
      case 'copyOntoItself':
        return {
          kind: 'copy',
          key,
          source: { key },
          label: this.label(),
          condition: random.chance(0.2) ? this.condition(key) : {},
          encrypted,
          storageClass: this.storageClass(),
        }
      case 'rename':
        return { kind: 'rename', key, from: this.key(), condition: random.chance(0.3) ? { ifNoneMatch: true } : {} }
      case 'tag':
        return { kind: 'tag', ...this.name(), tags: this.#tags() }
      case 'retain':
        return { kind: 'retain', ...this.name(), retention: random.between(0, 3), bypass: random.chance(0.3) }
      case 'hold':
        return { kind: 'hold', ...this.name(), hold: random.chance(0.5) }
      case 'delete':
        return { kind: 'delete', key, condition: { ifMatch: this.condition(key).ifMatch }, bypass: false }
      case 'deleteVersion':
        return { kind: 'delete', key, versionId: this.#versionOf(key), condition: {}, bypass: random.chance(0.3) }
      case 'versioning':
        return { kind: 'versioning', status: random.pick(['Enabled', 'Suspended'] as const) }
      case 'get':
        return { kind: 'get', ...this.name(), range: this.range() }
      case 'look':
        return { kind: 'get', key, by: random.pick(['head', 'listing'] as const) }
      case 'getTags':
        return { kind: 'getTags', ...this.name() }
      case 'listVersions':
        return { kind: 'listVersions', key }
    }
  }

  key(): string {
    return this.#random.pick(this.keys)
  }

  name(): Name {
    const key = this.key()
    return this.#random.chance(0.3) ? { key, versionId: this.#versionOf(key) } : { key }
  }

  label(): string {
    return this.#random.between(0, 1e9).toString(36)
  }

  storageClass(): string | undefined {
    return this.#namesClasses && this.#random.chance(0.5) ? this.#random.pick(CLASSES) : undefined
  }

  content(least = 0, size = this.#random.between(least, this.#random.weighted(SIZES).most)): Content {
    return [[this.#random.between(1, 2 ** 31), 0, size]]
  }

  range(): readonly [number, number] | undefined {
    const start = this.#random.between(0, this.#random.pick([8, 5000]))
    return this.#random.chance(0.3)
      ? [start, start + this.#random.between(1, this.#random.pick([8, 70_000]))]
      : undefined
  }

  condition(key: string): Condition {
    if (this.#random.chance(0.6)) return {}
    const etag = this.#about(key).findLast(({ told }) => told?.etag !== undefined)?.told!.etag
    if (etag === undefined || this.#random.chance(0.3)) return { ifNoneMatch: true }
    return this.#random.chance(0.3) ? { ifNoneMatch: etag } : { ifMatch: etag }
  }

  #tags(): string {
    return this.#random.pick(['', `n=${this.label()}`, this.#expires ? EXPIRING : ''])
  }

  #about(key: string): Entry[] {
    return this.#entries.filter(({ operation }) => 'key' in operation && operation.key === key)
  }

  #versionOf(key: string): string {
    const ids = this.#about(key).flatMap(
      ({ told }) => told?.versionId ?? told?.versions?.map(({ versionId }) => versionId) ?? [],
    )
    return this.#random.pick(ids.length === 0 ? ['null'] : ids.slice(-4))
  }

  #lastSize(key: string): number {
    for (const { operation, told } of this.#about(key).toReversed()) {
      if (told?.size !== undefined) return told.size
      if (told?.code === '' && operation.kind === 'put') return operation.content[0]![2]
      if (told?.code === 'NoSuchKey' || (told?.code === '' && operation.kind === 'delete')) return 0
    }
    return 0
  }
}
