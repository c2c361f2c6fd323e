/** Rounds without end, in buckets of every kind. Each history is checked when its round is over. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Call } from '../chaos/client.ts'
import { Random } from '../chaos/random.ts'
import { violationOf } from './check.ts'
import type { BucketKind } from './draw.ts'
import { COOLING } from './operations.ts'
import { withDigest } from './requests.ts'
import { Round, type Send } from './round.ts'

/** The nodes need this setting. */
export const SHORT_DAYS = { ANVIL_LIFECYCLE_DAY_SECS: '1' }
const DAY_MS = 1000

export interface LoadOptions {
  seed: number
  send: Send
  /** Rounds that run at the same time. */
  lanes: number
  /** Between two rounds of a lane. */
  pauseMs: number
  /** See RoundOptions. */
  looks?: boolean
  found(violation: string): void
}

const KINDS = [
  { weight: 5, kind: 'plain' },
  { weight: 1, kind: 'versioned' },
  { weight: 2, kind: 'locked' },
  { weight: 1, kind: 'suspended' },
  { weight: 1, kind: 'switching' },
] as const

const LASTING = KINDS.flatMap(({ kind }) => (kind === 'switching' ? [] : [kind]))

const EXPIRY = `<Rule>
  <Status>Enabled</Status><Filter><Tag><Key>expire</Key><Value>yes</Value></Tag></Filter>
  <Expiration><Days>1</Days></Expiration><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>
</Rule>`

/** Without a size in the filter, objects below 128 KiB would stay. */
const TRANSITIONS = `<Rule>
  <Status>Enabled</Status>
  <Filter><And><Prefix>${COOLING.prefix}</Prefix><ObjectSizeGreaterThan>0</ObjectSizeGreaterThan></And></Filter>
  <Transition><Days>0</Days><StorageClass>${COOLING.storageClass}</StorageClass></Transition>
  <NoncurrentVersionTransition>
    <NoncurrentDays>0</NoncurrentDays><StorageClass>${COOLING.storageClass}</StorageClass>
  </NoncurrentVersionTransition>
</Rule>`
/** The share of the rounds whose keys that rule moves. With more, it falls behind, and meets no running round. */
const COOLING_SHARE = 0.3

/** Nodes learn of a changed bucket within this time. */
const KNOWN_MS = 2500

export class HistoryLoad {
  /** Those whose history was right so far. */
  readonly rounds: Round[] = []
  readonly #options: LoadOptions
  #lanes: Promise<void>[] = []
  #begun = 0
  #isStopped = false
  #hasClasses = false

  constructor(options: LoadOptions) {
    this.#options = options
  }

  /** Makes the buckets, and begins. */
  async start(): Promise<void> {
    for (const kind of LASTING) await this.#createLasting(kind)
    await sleep(KNOWN_MS)
    this.#lanes = Array.from({ length: this.#options.lanes }, () =>
      this.#lane().catch((error: unknown) => this.#options.found(String(error))),
    )
  }

  /** From now on, writes name classes, and a lifecycle rule moves objects. The rule's class must be defined. */
  async useClasses(): Promise<void> {
    for (const kind of LASTING) await this.#setRules(kind, EXPIRY + TRANSITIONS)
    this.#hasClasses = true
  }

  /** Resolves when the running rounds are over. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#lanes)
  }

  /** Reads everything once more, after repairs and garbage collection had their time. */
  async readAgain(): Promise<void> {
    const waiting = this.rounds.splice(0)
    await Promise.all(
      Array.from({ length: 4 }, async () => {
        for (let round = waiting.pop(); round !== undefined; round = waiting.pop()) {
          await round.readAll()
          this.#check(round)
        }
      }),
    )
  }

  /** How often each kind of operation had each outcome. */
  counts(): Map<string, number> {
    const outcomes = this.rounds.flatMap(({ entries }) =>
      entries.map(({ operation, told }) => `${operation.kind} ${told === null ? 'unanswered' : told.code || 'done'}`),
    )
    outcomes.push(...this.rounds.filter(showsExpiry).map(() => 'expiry done'))
    outcomes.push(...this.rounds.filter(showsTransition).map(() => 'transition done'))
    return new Map([...Map.groupBy(outcomes.sort(), String)].map(([outcome, all]) => [outcome, all.length]))
  }

  async #lane(): Promise<void> {
    const { seed, send, pauseMs, looks } = this.#options
    while (!this.#isStopped) {
      const number = ++this.#begun
      const random = new Random(seed * 1_000_003 + number)
      const { kind } = random.weighted(KINDS)
      const bucket = kind === 'switching' ? `model-${number}` : `model-${kind}`
      if (kind === 'switching') await this.#create(bucket)
      const cools = this.#hasClasses && kind !== 'switching' && random.chance(COOLING_SHARE)
      const round = new Round({
        kind,
        bucket,
        prefix: `${cools ? COOLING.prefix : ''}${number}/`,
        send,
        random,
        looks,
        classes: this.#hasClasses,
        movesTo: cools ? COOLING.storageClass : undefined,
        dayMs: kind === 'switching' ? null : DAY_MS,
      })
      await round.play()
      this.#check(round)
      await sleep(pauseMs)
    }
  }

  #check(round: Round): void {
    const violation = violationOf(round)
    if (violation === null) this.rounds.push(round)
    else this.#options.found(`${round.place.bucket}/${round.place.prefix}: ${violation}`)
  }

  async #createLasting(kind: BucketKind): Promise<void> {
    const path = `/model-${kind}`
    await this.#create(path.slice(1), { 'x-amz-bucket-object-lock-enabled': String(kind === 'locked') })
    const status = { versioned: 'Enabled', suspended: 'Suspended' }[kind as string]
    if (status !== undefined) {
      await this.#must({
        method: 'PUT',
        path,
        query: { versioning: '' },
        ...withDigest(`<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`),
      })
    }
    await this.#setRules(kind, EXPIRY)
  }

  async #setRules(kind: BucketKind, rules: string): Promise<void> {
    const document = withDigest(`<LifecycleConfiguration>${rules}</LifecycleConfiguration>`)
    await this.#must({ method: 'PUT', path: `/model-${kind}`, query: { lifecycle: '' }, ...document })
  }

  async #create(bucket: string, headers: Record<string, string> = {}): Promise<void> {
    await this.#must({ method: 'PUT', path: `/${bucket}`, headers })
  }

  /** Tries again while the cluster cannot do it. */
  async #must(call: Call): Promise<void> {
    for (; ; await sleep(500)) {
      const { status, code, body } = await this.#options.send('setUp', call)
      if ((status > 0 && status < 300) || code === 'BucketAlreadyOwnedByYou') return
      if (status !== 0 && status !== 503 && code !== 'NoSuchBucket')
        throw new Error(`${call.method} ${call.path}: ${status} ${body.toString()}`)
    }
  }
}

/** Whether a client saw the rule's class while the round ran, although no write has asked for that class. */
function showsTransition({ entries }: Round): boolean {
  const { storageClass } = COOLING
  return (
    entries.some(({ client, told }) => client !== 'last' && told?.storageClass === storageClass) &&
    !entries.some(({ operation }) => 'storageClass' in operation && operation.storageClass === storageClass)
  )
}

/**
 * The rule leaves no entry. It has worked if the last listing lacks a version that was written, and that no client has
 * deleted.
 */
function showsExpiry({ entries }: Round): boolean {
  const lastListings = new Map(
    entries.flatMap(({ operation, told }) =>
      operation.kind === 'listVersions' ? [[operation.key, told!.versions ?? []]] : [],
    ),
  )
  const explained = new Set([
    'null',
    undefined,
    ...[...lastListings.values()].flat().map(({ versionId }) => versionId),
    ...entries.flatMap(({ operation }) => (operation.kind === 'delete' ? [operation.versionId] : [])),
  ])
  return entries.some(({ operation, told }) => operation.kind === 'put' && !explained.has(told?.versionId))
}
