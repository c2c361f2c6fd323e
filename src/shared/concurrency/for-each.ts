/**
 * Calls `work` for each item, with at most `count` calls at a time. After an error, it starts no new call, waits for
 * the running calls, and throws the first error.
 * @param goesOn is asked before each item is taken. If it returns false, the remaining items are left out
 */
export async function forEachOf<T>(
  items: AsyncIterable<T> | Iterable<T>,
  count: number,
  work: (item: T) => Promise<void>,
  goesOn: () => boolean = () => true,
): Promise<void> {
  const iterator = Symbol.asyncIterator in items ? items[Symbol.asyncIterator]() : items[Symbol.iterator]()
  const errors: unknown[] = []
  const worker = async (): Promise<void> => {
    try {
      while (errors.length === 0 && goesOn()) {
        const next = await iterator.next()
        if (next.done === true) return
        await work(next.value)
      }
    } catch (error) {
      errors.push(error)
    }
  }
  await Promise.all(Array.from({ length: count }, worker))
  await iterator.return?.()
  if (errors.length > 0) throw errors[0]
}
