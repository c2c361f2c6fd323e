/**
 * The max-min fair share: the most that each holder may have if all together may have `capacity`. Infinity if they have
 * less than that.
 */
export function fairLevel(held: Iterable<number>, capacity: number): number {
  const ascending = Float64Array.from(held).sort()
  let left = capacity
  for (const [i, amount] of ascending.entries()) {
    const level = left / (ascending.length - i)
    if (amount > level) return level
    left -= amount
  }
  return Number.POSITIVE_INFINITY
}
