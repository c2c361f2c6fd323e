/** The slots of each storage class for one set of drives. Everything is computed when it is first needed. Pure. */
import {
  definitionFor,
  PLAIN_LAYOUT,
  STANDARD,
  type ClassLayout,
  type StorageClass,
} from '../../shared/s3/storage-classes.ts'
import { chooseClassPlan, classObstacle, wantedParity, type ClassPlan } from './class-plan.ts'
import { betterCode } from './code-options.ts'
import type { ErasureCode, PlacementDrive, PlacementPlan } from './erasure-code.ts'
import { leastSurvived, lossesSurvived, type LossesSurvived } from './losses-survived.ts'
import { Slots, type GroupShape } from './slots.ts'

export interface SlotsInput {
  /** The drives that take new shards. */
  drives: readonly PlacementDrive[]
  classes: readonly StorageClass[]
  /** ANVIL_ERASURE_CODE. */
  defaultCode: 'auto' | ErasureCode
  /** See `DriveView`. */
  nodeId: string
  turns: number
}

/** What depends only on the drives and the definitions. It takes long to compute in a large cluster. */
interface Lasting extends ClassPlan {
  hasCopiesOnSsd?: boolean
  obstacle?: string
  better?: { code: ErasureCode | null }
}

export class RegionSlots {
  readonly input: SlotsInput
  readonly #slots = new Map<ClassLayout, ClassSlots>()
  readonly #plans: Map<ClassLayout, Lasting>

  /** @param before its plans are kept if the drives and the classes are the same */
  constructor(input: SlotsInput, before?: RegionSlots) {
    const basis = ({ classes, drives }: SlotsInput): string => JSON.stringify([classes, drives])
    const isSame = before !== undefined && basis(before.input) === basis(input)
    this.input = isSame ? { ...input, drives: before.input.drives, classes: before.input.classes } : input
    this.#plans = isSame ? before.#plans : new Map<ClassLayout, Lasting>()
  }

  /** The slots that all blobs would have without any definition of a class. */
  get plain(): ClassSlots {
    return this.#of(STANDARD, PLAIN_LAYOUT)
  }

  /** STANDARD, and each class that is defined. */
  get all(): ClassSlots[] {
    return [...new Set([STANDARD, ...this.input.classes.map(({ name }) => name)])].map((name) => this.of(name))
  }

  /** A class that is not defined shares the slots of STANDARD. */
  of(storageClass: string): ClassSlots {
    const defined = definitionFor(this.input.classes, storageClass)
    return defined === undefined ? this.plain : this.#of(defined.name, defined)
  }

  /** Whether any slot of the cluster chooses exactly this group now. */
  wants(group: GroupShape): boolean {
    const { storageClass = STANDARD } = group
    const slots = this.of(storageClass)
    return slots.name === storageClass && slots.wants(group)
  }

  #of(name: string, layout: ClassLayout): ClassSlots {
    let slots = this.#slots.get(layout)
    if (slots === undefined) {
      const chosen = this.#plans.get(layout) ?? chooseClassPlan(this.input.drives, layout, this.input.defaultCode)
      this.#plans.set(layout, chosen)
      this.#slots.set(layout, (slots = new ClassSlots(name, layout, chosen, this.input)))
    }
    return slots
  }
}

export class ClassSlots {
  /** The class of the groups that these slots open. */
  readonly name: string
  readonly plan: PlacementPlan | null
  readonly isOnKind: boolean
  readonly isCarried: boolean
  /** null if no drive takes new shards. */
  readonly slots: Slots | null
  readonly layout: ClassLayout
  /** The parity shards that the class asks for. */
  readonly parity: number
  readonly #lasting: Lasting
  readonly #input: SlotsInput
  /** For each lane, the slot that this node writes to. */
  readonly #own: readonly number[]
  #copies: { slots: Slots; own: readonly number[] } | null | undefined
  #survived: LossesSurvived | null | undefined

  constructor(name: string, layout: ClassLayout, lasting: Lasting, input: SlotsInput) {
    const { drives, plan, isOnKind, isCarried } = lasting
    this.name = name
    this.plan = plan
    this.isOnKind = isOnKind
    this.isCarried = isCarried
    this.slots = plan === null ? null : new Slots(drives, plan, input.turns)
    this.layout = layout
    this.parity = wantedParity(layout, input.defaultCode)
    this.#lasting = lasting
    this.#input = input
    this.#own = this.slots?.ofNode(input.nodeId) ?? []
  }

  /** The k + m drives to which this node writes the blobs of a lane. */
  winners(lane: number): readonly string[] {
    return this.slots!.winners(this.#own[lane]!)
  }

  /** The drives for the full copies of a lane's small blobs, or null if the class has no full copies. */
  fullCopies(lane: number): readonly string[] | null {
    const copies = this.#copySlots()
    return copies === null ? null : copies.slots.fullCopies(copies.own[lane]!)
  }

  /** The groups that this node writes to. */
  shapes(withFullCopies: boolean): GroupShape[] {
    if (this.plan === null) return []
    const [{ k, m }, storageClass] = [this.plan, this.name]
    return this.#own.flatMap((_, lane) => {
      const copies = withFullCopies ? this.fullCopies(lane) : null
      const group = { k, m, members: this.winners(lane), storageClass }
      return copies === null ? [group] : [group, { k: 1, m, members: copies, fullCopies: true, storageClass }]
    })
  }

  /** How many losses a new group of this node survives at least. null if no drive takes new shards. */
  get survived(): LossesSurvived | null {
    return (this.#survived ??= this.#leastSurvived(
      this.plan?.k ?? 1,
      this.#own.map((_, lane) => this.winners(lane)),
    ))
  }

  /** Why the drives cannot carry the class now, or ''. */
  get obstacle(): string {
    return (this.#lasting.obstacle ??= this.isCarried
      ? ''
      : classObstacle(this.#input.drives, this.layout, this.#input.defaultCode))
  }

  /** A code that would fit the drives of the class better, or null. */
  get betterCode(): ErasureCode | null {
    return (this.#lasting.better ??= { code: this.isCarried ? betterCode(this.#lasting.drives, this.plan!) : null })
      .code
  }

  wants(group: GroupShape): boolean {
    return (group.fullCopies === true ? this.#copySlots()?.slots : this.slots)?.wants(group) ?? false
  }

  #copySlots(): { slots: Slots; own: readonly number[] } | null {
    if (this.#copies !== undefined) return this.#copies
    // With k = 1, each shard is already a full copy.
    const slots = this.#onSsd() ?? (this.plan !== null && this.plan.k > 1 ? this.slots : null)
    return (this.#copies = slots === null ? null : { slots, own: slots.ofNode(this.#input.nodeId) })
  }

  /** The slots for full copies on SSDs, if the class wants them, and they survive as many losses as its code. */
  #onSsd(): Slots | null {
    if (!this.layout.smallOnSsd || this.plan === null) return null
    const { k, m } = this.plan
    const ssds = this.#input.drives.filter(({ kind }) => kind === 'ssd')
    if (ssds.length <= m) return null
    const slots = new Slots(ssds, { k: Math.min(k, ssds.length - m), m, keeps: 'drive' }, this.#input.turns)
    this.#lasting.hasCopiesOnSsd ??= this.#survivesAsMuch(slots)
    return this.#lasting.hasCopiesOnSsd ? slots : null
  }

  #survivesAsMuch(slots: Slots): boolean {
    const sample = this.slots!.sample()
    const wanted = this.#leastSurvived(this.plan!.k, sample)!
    const given = this.#leastSurvived(
      1,
      sample.map((_, slot) => slots.fullCopies(slot)),
    )!
    return given.nodes >= wanted.nodes && given.zones >= wanted.zones
  }

  #leastSurvived(k: number, groups: readonly (readonly string[])[]): LossesSurvived | null {
    const known = new Map(this.#input.drives.map((drive) => [drive.driveId, drive]))
    return leastSurvived(
      groups.map((members) =>
        lossesSurvived(
          k,
          members.map((driveId) => known.get(driveId)!),
        ),
      ),
    )
  }
}
