/** Formats what the drives hold, for `anvil cluster status`. */
import { formatBytes } from '../../../shared/amounts.ts'
import { missingNodesText, spaceParts, spaceSummary } from '../../../shared/text/space-parts.ts'
import type { Space__Output } from '../../grpc/generated/anvil/v1/Space.ts'

/** As wide as `1023 MiB`. */
const SIZE_COLUMNS = 8

/** Returns no lines if the node has sent no figures. */
export function spaceLines(space: Space__Output | null | undefined, nowMs: number): string[] {
  if (space === null || space === undefined) return []
  return [
    spaceSummary(space),
    ...spaceParts(space, nowMs).map(({ name, bytes }) => `${formatBytes(bytes).padStart(SIZE_COLUMNS)}  ${name}`),
    ...(space.missingNodes.length === 0 ? [] : [missingNodesText(space.missingNodes)]),
  ]
}
