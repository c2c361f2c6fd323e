/**
 * The steps of the speed slider. The first step is 1 MB/s, and every four steps the speed is ten times higher. The last
 * step means no limit.
 */
const FIRST = 1e6
const EACH_DECADE = 4
/** The number of the last step. The step before it is 10 GB/s. */
export const STEPS = 17

/** The speed of a step in bytes per second, rounded; null: no limit. */
export const rateAt = (step: number): number | null =>
  step >= STEPS ? null : Number((FIRST * 10 ** (step / EACH_DECADE)).toPrecision(2))
export const stepOf = (rate: number | null): number =>
  rate === null ? STEPS : Math.max(0, Math.min(STEPS - 1, Math.round(Math.log10(rate / FIRST) * EACH_DECADE)))
