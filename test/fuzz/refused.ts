/**
 * Returns what `parse` returns, or undefined if it throws an error of this kind. Any other error is a bug that was
 * found.
 */
export function refused<T>(kind: new (...args: never[]) => Error, parse: () => T): T | undefined {
  try {
    return parse()
  } catch (error) {
    if (error instanceof kind) return undefined
    throw error
  }
}
