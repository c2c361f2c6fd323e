/** Tells which parts of our own sources have run, with V8's coverage. */
import { type Profiler, Session } from 'node:inspector'
import { pathToFileURL } from 'node:url'
import { root } from '../support/runner/process.ts'

const OWN = pathToFileURL(`${root}/src/`).href

export class Coverage {
  readonly #session = new Session()
  /** Reports of V8 for a function that have brought nothing new before. */
  readonly #known = new Set<string>()
  /** For each source, 1 where a character ran. */
  readonly #ran = new Map<string, Uint8Array>()

  constructor() {
    this.#session.connect()
    this.#session.post('Profiler.enable')
    this.#session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true })
  }

  /**
   * Whether any code has run since the last call that never ran before.
   * @param remember whether to count that code as known now
   */
  isNew(remember: boolean): boolean {
    let isNew = false
    for (const { url, functions } of this.#take()) {
      for (const { ranges } of functions) {
        if (ranges[0]!.count === 0) continue
        const told = `${url} ${ranges.map(({ startOffset, endOffset, count }) => `${startOffset}${count > 0 ? '+' : '-'}${endOffset}`).join(' ')}`
        if (this.#known.has(told)) continue
        if (this.#reachesMore(url, ranges, remember)) isNew = true
        if (remember || !isNew) this.#known.add(told)
      }
    }
    return isNew
  }

  #reachesMore(url: string, ranges: Profiler.CoverageRange[], remember: boolean): boolean {
    const { startOffset: start, endOffset: end } = ranges[0]!
    const runs = new Uint8Array(end - start)
    // Inner blocks follow the outer ones.
    for (const { startOffset, endOffset, count } of ranges)
      runs.fill(Math.min(count, 1), startOffset - start, endOffset - start)
    let ran = this.#ran.get(url) ?? new Uint8Array()
    if (ran.length < end) {
      const longer = new Uint8Array(end)
      longer.set(ran)
      this.#ran.set(url, (ran = longer))
    }
    let more = false
    for (let at = 0; at < runs.length; at++) {
      if (runs[at] === 0 || ran[start + at] === 1) continue
      more = true
      if (remember) ran[start + at] = 1
    }
    return more
  }

  #take(): Profiler.ScriptCoverage[] {
    let result: Profiler.ScriptCoverage[] = []
    // A session to its own thread answers before `post` returns.
    this.#session.post('Profiler.takePreciseCoverage', (error, coverage) => {
      if (error !== null) throw error
      result = coverage.result
    })
    return result.filter(({ url }) => url.startsWith(OWN))
  }
}
