/** Reads and writes the JSON files of the state folder. Each has the version of its format. */
import { AdminError } from '../../shared/admin-error.ts'
import { readPrivateFile, writePrivateFile } from './private-file.ts'

const FORMAT_VERSION = 1

/**
 * Returns null if there is no such file.
 * @throws AdminError if it is damaged, or a later version of Anvil has written it
 */
export function readStateFile<Content extends object>(
  file: string,
  isWhole: (content: Partial<Content>) => boolean,
  latestVersion = FORMAT_VERSION,
): Content | null {
  const text = readPrivateFile(file)
  if (text === null) return null
  let parsed: unknown = null
  try {
    parsed = JSON.parse(text)
  } catch {
    // The parser's message would quote the file, which may have secrets.
  }
  const { formatVersion, ...content } = (parsed ?? {}) as { formatVersion?: unknown }
  if (typeof formatVersion === 'number' && formatVersion > latestVersion)
    throw new AdminError(`${file} was written by a later version of Anvil: use that version`)
  if (![FORMAT_VERSION, latestVersion].includes(formatVersion as number) || !isWhole(content))
    throw new AdminError(
      `${file} is damaged: put a copy of it back, or empty the state folder and join this host again`,
    )
  return content as Content
}

/** Replaces the file durably, unless it has this content already. */
export function writeStateFile(file: string, content: object, formatVersion = FORMAT_VERSION): void {
  const text = stateFileText(content, formatVersion)
  if (readPrivateFile(file) !== text) writePrivateFile(file, text)
}

export const stateFileText = (content: object, formatVersion = FORMAT_VERSION): string =>
  `${JSON.stringify({ formatVersion, ...content }, null, 2)}\n`
