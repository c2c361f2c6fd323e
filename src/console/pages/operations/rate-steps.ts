/**
 * Converts between positions of the speed slider and speeds. The first position is 1 MiB/s, and the speed grows tenfold
 * every four positions. The last position means no limit.
 */
const FIRST = 2 ** 20
const EACH_DECADE = 4
/** The slider's last position, which means no limit. The position before it is 10,000 MiB/s. */
export const STEPS = 17

/** Returns the speed for a slider position in bytes per second, or null for no limit. */
export const rateAt = (step: number): number | null =>
  step >= STEPS ? null : Math.round(FIRST * Number((10 ** (step / EACH_DECADE)).toPrecision(2)))
export const stepOf = (rate: number | null): number =>
  rate === null ? STEPS : Math.max(0, Math.min(STEPS - 1, Math.round(Math.log10(rate / FIRST) * EACH_DECADE)))
