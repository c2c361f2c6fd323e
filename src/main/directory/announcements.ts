/**
 * Decides which changes a thread announces to the other threads and nodes. Each thread finds every change when it polls,
 * but one announcement is enough. So a thread skips a change if it has heard an announcement of the same access key or
 * bucket, with the same number or a higher one.
 */
import type { Change, NumberedChange } from './change-feed.ts'

/** Announces a long list of changes. A thread that hears it polls the database. */
export const MANY = { kind: 'app', key: '' } as const
/**
 * Announces that the database was restored from a backup. A thread that hears it expires its caches and polls. A poll
 * alone is not enough, because the list no longer has the changes that were undone. Older versions read it as MANY.
 */
export const RESTORED = { kind: 'bucket', key: '' } as const

/** More changes than this are announced as MANY. */
const MAX_ANNOUNCED = 50
/** The size limit of each map below. Beyond this limit, a change may be announced twice, which is harmless. */
const MAX_NAMES = 10_000

const nameOf = ({ kind, key }: Change): string => `${kind} ${key}`

export const isRestore = ({ kind, key }: Change): boolean => kind === RESTORED.kind && key === RESTORED.key

export class Announcements {
  /** The latest change of each name that polls have found since the last `take`. */
  readonly #found = new Map<string, NumberedChange>()
  /** The highest number that this thread has heard for each name since the last `take`. */
  readonly #heard = new Map<string, number>()

  found(change: NumberedChange): void {
    if (isRestore(change)) {
      this.#found.clear()
      this.#forgetHeardAbove(change.number)
    }
    const kept = this.#found.size < MAX_NAMES ? change : { ...MANY, number: change.number }
    this.#found.set(nameOf(kept), kept)
  }

  heard(change: Change): void {
    if (change.number === undefined) return
    if (isRestore(change)) this.#forgetHeardAbove(change.number)
    if (this.#heard.size < MAX_NAMES && !this.#hasHeard(change, change.number))
      this.#heard.set(nameOf(change), change.number)
  }

  /** Returns the announcements that this thread must make, and forgets everything that it has found and heard. */
  take(): Change[] {
    const news = [...this.#found.values()].filter(
      (change) => !this.#hasHeard(change, change.number) && (isRestore(change) || !this.#hasHeard(MANY, change.number)),
    )
    this.#found.clear()
    this.#heard.clear()
    if (news.length <= MAX_ANNOUNCED && !news.some(({ key }) => key === MANY.key)) return news
    return [{ ...(news.some(isRestore) ? RESTORED : MANY), number: Math.max(...news.map(({ number }) => number)) }]
  }

  #hasHeard(subject: Change, number: number): boolean {
    return number <= (this.#heard.get(nameOf(subject)) ?? -1)
  }

  /** A restored database uses the numbers after `head` a second time, for other changes. */
  #forgetHeardAbove(head: number): void {
    for (const [name, number] of this.#heard) if (number > head) this.#heard.delete(name)
  }
}
