/** For lists whose length and content a client chooses. */
import { TimeSlices } from './time-slices.ts'

/** Looking at the clock costs about as much as a small item. */
const ITEMS_AT_ONCE = 32

/** Like `map`, but other requests get the thread in between. */
export async function mapInSlices<Item, Result>(items: readonly Item[], map: (item: Item) => Result): Promise<Result[]> {
  const slices = new TimeSlices()
  const results: Result[] = []
  for (const item of items) if (results.push(map(item)) % ITEMS_AT_ONCE === 0) await slices.pause()
  return results
}
