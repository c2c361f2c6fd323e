/** The clock of the primary's lease. It never goes back, and it also counts the time for which the host was suspended. */

/** Smaller differences between the two clocks come from rounding, and from corrections of the wall clock. */
const JUMP_MS = 100

let skippedMs = 0
let offsetMs = Date.now() - performance.now()

export function leaseClockMs(): number {
  const monotonicMs = performance.now()
  const before = offsetMs
  offsetMs = Date.now() - monotonicMs
  if (offsetMs - before > JUMP_MS) skippedMs += offsetMs - before
  return monotonicMs + skippedMs
}
