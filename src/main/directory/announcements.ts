/**
 * Decides which changes a thread announces to the other threads and nodes. Every poll finds every change, but one
 * announcement of a change is enough. The numbers of the changes tell whether an announcement has covered a change.
 */
import type { Change, NumberedChange } from './change-feed.ts'

/** Stands for a long list of changes. Whoever hears it polls the database. */
export const MANY = { kind: 'app', key: '' } as const

/** More changes than this are announced as MANY. */
const MAX_ANNOUNCED = 50
/** How many names each list holds. Beyond this limit, a change may be announced twice, which is harmless. */
const MAX_NAMES = 10_000

const nameOf = ({ kind, key }: Change): string => `${kind} ${key}`

export class Announcements {
  /** The latest change of each name that polls have found since the last `take`. */
  readonly #found = new Map<string, NumberedChange>()
  /** The highest number that was announced for each name since the last `take`. */
  readonly #heard = new Map<string, number>()

  found(change: NumberedChange): void {
    const kept = this.#found.size < MAX_NAMES ? change : { ...MANY, number: change.number }
    this.#found.set(nameOf(kept), kept)
  }

  /** Notes that changes were missed. The database may have been restored, so earlier numbers mean nothing now. */
  gap(head: number): void {
    this.#found.clear()
    this.#heard.clear()
    this.found({ ...MANY, number: head })
  }

  heard(change: Change): void {
    const name = nameOf(change)
    if (this.#heard.size < MAX_NAMES && (change.number ?? 0) > (this.#heard.get(name) ?? 0))
      this.#heard.set(name, change.number!)
  }

  /** Returns the changes that nobody has announced yet, and forgets all others. */
  take(): Change[] {
    const isCovered = (change: NumberedChange, by: Change): boolean =>
      change.number <= (this.#heard.get(nameOf(by)) ?? -1)
    const news = [...this.#found.values()].filter((change) => !isCovered(change, change) && !isCovered(change, MANY))
    this.#found.clear()
    this.#heard.clear()
    if (news.length <= MAX_ANNOUNCED && !news.some(({ key }) => key === MANY.key)) return news
    return [{ ...MANY, number: Math.max(...news.map(({ number }) => number)) }]
  }
}
