/** Lets a command take and show the names of nodes and drives. */
import { AdminError } from '../../../shared/admin-error.ts'
import type { Names } from '../../../shared/text/names.ts'
import type { RegionMetadata } from '../../metadata/region/whole-region.ts'
import { printLine } from '../output.ts'

/** Runs `work`, and prints the lines that it returns. They and its errors get names instead of ids. */
export async function withNames(
  metadata: RegionMetadata,
  work: (names: Names) => Promise<readonly string[]>,
): Promise<void> {
  const names = await metadata.nodes.names()
  try {
    for (const line of await work(names)) printLine(names.inText(line))
  } catch (error) {
    if (error instanceof AdminError) error.message = names.inText(error.message)
    throw error
  }
}
