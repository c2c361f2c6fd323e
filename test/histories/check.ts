/**
 * Whether the model allows a history: whether its operations can be put in an order in which each takes place between
 * its request and its answer (linearizability). It searches depth first, and never visits a situation twice, as in
 * Lowe, "Testing for linearizability" (2017).
 */
import { expiries, type State, stepsOf } from './model.ts'
import type { Entry } from './operations.ts'

export interface History {
  initial: State
  entries: readonly Entry[]
  /** Of the lifecycle rule; null: the bucket has none. */
  dayMs: number | null
}

/** Beyond this, a history counts as wrong: a search that gives up must not look like a success. */
const MOST_SITUATIONS = 2_000_000

/** null if the model allows it. Otherwise what is wrong, for people. */
export function violationOf({ initial, entries, dayMs }: History): string | null {
  const steps = entries.map(stepsOf)
  const seen = new Set<string>()
  /** `done`: how many steps of each entry have taken place. */
  const waiting = [{ state: initial, done: entries.map(() => 0) }]
  let furthest = { untilMs: -Infinity, state: initial }
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    const { state, done } = next
    const open = [...entries.keys()].filter((i) => done[i]! < steps[i]!.length)
    // Nothing that began after the first open answer can come next.
    const untilMs = Math.min(...open.map((i) => entries[i]!.endedMs))
    if (untilMs === Infinity) return null
    const name = `${done.join('')} ${JSON.stringify(state)}`
    if (seen.has(name)) continue
    if (seen.add(name).size > MOST_SITUATIONS) return `the search gave up\n${storyOf(entries)}`
    if (untilMs > furthest.untilMs) furthest = { untilMs, state }
    // The last one is tried first: the operations in the order of their answers, and expiries only if nothing else fits.
    if (dayMs !== null) waiting.push(...expiries(state, untilMs, dayMs).map((expired) => ({ state: expired, done })))
    for (const i of open.filter((one) => entries[one]!.beganMs <= untilMs).sort((a, b) => entries[b]!.endedMs - entries[a]!.endedMs || 0)) {
      waiting.push(...steps[i]![done[i]!]!(state).map((after) => ({ state: after, done: done.with(i, done[i]! + 1) })))
    }
  }
  const stuck = entries.find(({ endedMs }) => endedMs === furthest.untilMs)
  return `no order explains the answer that is marked\n${storyOf(entries, stuck)}\none state before it: ${JSON.stringify(furthest.state)}`
}

function storyOf(entries: readonly Entry[], marked?: Entry): string {
  const firstMs = Math.min(...entries.map(({ beganMs }) => beganMs))
  const at = (ms: number): string => (ms === Infinity ? '?' : (ms - firstMs).toFixed(1))
  return entries.filter(({ beganMs }) => beganMs <= (marked?.endedMs ?? Infinity)).toSorted((a, b) => a.beganMs - b.beganMs).map((entry) => {
    const { client, operation, told, beganMs, endedMs } = entry
    return `${entry === marked ? '>' : ' '} ${at(beganMs)}–${at(endedMs)} ${client} ${JSON.stringify(operation)} → ${JSON.stringify(told)}`
  }).join('\n')
}
