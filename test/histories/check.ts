/**
 * Whether the model allows a history: whether its operations can be put in an order in which each takes place between
 * its request and its answer (linearizability). It searches depth first, and never visits a situation twice, as in
 * Lowe, "Testing for linearizability" (2017).
 */
import { hash } from 'node:crypto'
import { isDeadEnd } from './dead-ends.ts'
import { expiries, type State, stepsOf } from './model.ts'
import { type Entry, READS } from './operations.ts'

export interface History {
  initial: State
  entries: readonly Entry[]
  /** Of the lifecycle rule; null: the bucket has none. */
  dayMs: number | null
}

/** Beyond this, a history counts as wrong: a search that gives up must not look like a success. */
const MOST_SITUATIONS = 200_000

/** null if the model allows it. Otherwise what is wrong, for people. */
export function violationOf({ initial, entries, dayMs }: History, mostSituations = MOST_SITUATIONS): string | null {
  const steps = entries.map(stepsOf)
  const seen = new Set<string>()
  /** `done`: how many steps of each entry have taken place. */
  const waiting = [{ state: initial, done: entries.map(() => 0), isChanged: false }]
  let furthest = { untilMs: -Infinity, state: initial }
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    const { state, done, isChanged } = next
    const open = [...entries.keys()].filter((i) => done[i]! < steps[i]!.length)
    // Nothing that began after the first open answer can come next.
    const untilMs = Math.min(...open.map((i) => entries[i]!.endedMs))
    if (untilMs === Infinity) return null
    // A state with many versions has ten kilobytes.
    const name = hash('sha1', `${done.join('')} ${JSON.stringify(state)}`, 'base64')
    if (seen.has(name)) continue
    if (seen.add(name).size > mostSituations) return `the search gave up\n${storyOf(entries)}`
    if (untilMs > furthest.untilMs) furthest = { untilMs, state }
    if (
      isChanged &&
      isDeadEnd(
        state,
        open.map((i) => entries[i]!),
      )
    )
      continue
    // The last one is tried first: the operations in the order of their answers, and expiries only if nothing else
    // fits.
    const ready = open
      .filter((i) => entries[i]!.beganMs <= untilMs)
      .sort((a, b) => entries[b]!.endedMs - entries[a]!.endedMs || 0)
    const expired =
      dayMs === null
        ? []
        : expiries(
            state,
            untilMs,
            dayMs,
            ready.map((i) => entries[i]!),
          )
    waiting.push(...expired.map((after) => ({ state: after, done, isChanged: true })))
    for (const i of ready) {
      const progress = { done: done.with(i, done[i]! + 1), isChanged: !READS.has(entries[i]!.operation.kind) }
      waiting.push(...steps[i]![done[i]!]!(state).map((after) => ({ state: after, ...progress })))
    }
  }
  const stuck = entries.find(({ endedMs }) => endedMs === furthest.untilMs)
  return `no order explains the answer that is marked together with the later reads\n${storyOf(entries, stuck)}\none state before it: ${JSON.stringify(furthest.state)}`
}

function storyOf(entries: readonly Entry[], marked?: Entry): string {
  const firstMs = Math.min(...entries.map(({ beganMs }) => beganMs))
  const at = (ms: number): string => (ms === Infinity ? '?' : (ms - firstMs).toFixed(1))
  return entries
    .toSorted((a, b) => a.beganMs - b.beganMs)
    .map((entry) => {
      const { client, operation, told, beganMs, endedMs } = entry
      return `${entry === marked ? '>' : ' '} ${at(beganMs)}–${at(endedMs)} ${client} ${JSON.stringify(operation)} → ${JSON.stringify(told)}`
    })
    .join('\n')
}
