/** The option `--keep` of an export, and what the export and the import say of the data that it names. */
import { Option } from 'commander'
import { AdminError } from '../../../shared/admin-error.ts'
import { parseDurationMs } from '../../../shared/amounts.ts'
import type { ExportHead } from '../../metadata/transfer/format.ts'
import type { Keeping } from '../../metadata/transfer/hold.ts'

const DEFAULT_KEEP = '1d'
const MAX_KEEP_DAYS = 365
const DAY_MS = 86_400_000
const MAY_BE_GONE = 'objects that were deleted, replaced or moved to other drives since the export may be unreadable'

/** Its value is in milliseconds. */
export const keepOption = (): Option =>
  new Option('--keep <time>', 'how long the data of the exported objects stays on the drives; 0 keeps nothing')
    .argParser(readKeep)
    .default(readKeep(DEFAULT_KEEP), DEFAULT_KEEP)

function readKeep(text: string): number {
  const ms = parseDurationMs(text)
  if (ms === null || ms > MAX_KEEP_DAYS * DAY_MS)
    throw new AdminError(`--keep is ${text}, must be a time such as 0, 12h or 7d, and at most ${MAX_KEEP_DAYS}d`)
  return ms
}

/** What the export says. */
export function keepingText(keeping: Keeping): string {
  if (keeping.untilMs === null)
    return `No data is kept for this export: ${keeping.why}. After an import, ${MAY_BE_GONE}.`
  const until = new Date(keeping.untilMs).toISOString()
  if (keeping.ignoredBy.length > 0) {
    return (
      `Its data should stay until ${until}, but nodes of an earlier version do not keep it: ` +
      `${keeping.ignoredBy.join(', ')}. After an import, ${MAY_BE_GONE}.`
    )
  }
  return (
    `It can be restored whole until ${until}: for so long, its data stays on the drives that hold it now. ` +
    'That ends early if a drive becomes nearly full (`anvil cluster events` says so), or if such drives are taken out.'
  )
}

/** What the import says. */
export function keptText({ keptUntilMs }: ExportHead): string {
  if (keptUntilMs === undefined) return `No data was kept for this export: ${MAY_BE_GONE}.`
  const until = new Date(keptUntilMs).toISOString()
  if (keptUntilMs <= Date.now()) return `Its data was kept until ${until}, and that time has passed: ${MAY_BE_GONE}.`
  return (
    `Its data is kept until ${until}, and that time has not passed. ` +
    'If a drive was nearly full or was taken out since the export, `anvil admin fsck` names what is missing.'
  )
}
