/**
 * How long a node waits before it repeats something that all nodes do. On average, all nodes together do it at most
 * `perSecond` times a second. The pause is random, because nodes that started together would otherwise always do it at
 * the same time.
 * @param random from 0 to 1
 */
export function randomPauseMs({
  nodes,
  perSecond,
  leastMs,
  random = Math.random(),
}: {
  nodes: number
  perSecond: number
  leastMs: number
  random?: number
}): number {
  return Math.max(leastMs, (2 * random * nodes * 1000) / perSecond)
}
