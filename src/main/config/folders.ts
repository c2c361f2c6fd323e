/**
 * Parses folder names in settings. Values from systemd units or Docker files do not pass through a shell. So Anvil
 * itself removes quotes, and expands `~` and ranges such as `d{1...4}`.
 * Earlier versions of Anvil took every name literally. So a name is not expanded if a folder with that literal name is
 * in use. Otherwise, an upgraded node would start on new, empty folders.
 */
import { isAbsolute, join, relative, resolve } from 'node:path'
import { MAX_DRIVES_PER_NODE } from '../../shared/limits.ts'
import type { PlatformFacts } from './platform.ts'
import { hasComment, NO_COMMENT, QUOTED } from './slips.ts'
import { list, type Read } from './values.ts'

export type FolderFacts = Pick<PlatformFacts, 'workingDir' | 'homeDir' | 'hasContent' | 'hadDrive'>

/** The value of ANVIL_DATA_DIRS for a node that serves requests but stores no data. */
const NO_DRIVES = 'none'
const RANGE = /\{(?:(\d{1,9})\.{2,3}(\d{1,9})|([a-z])\.{2,3}([a-z]))\}/
/**
 * Matches a folder name that is probably a mistake. The name still has shell syntax (`~`, quotes, braces, `$NAME`), or
 * it looks like a URL, or like a list that is not separated by commas.
 */
const UNEXPANDED = /^~|^["']|["']$|[{}]|(^|\/)\$\w|[\s:;]\//
const EXPANDED = 'Anvil expands quotes, ~/ (if HOME is set) and ranges such as {1...4}, and nothing else'

export function stateDir(text: string, facts: FolderFacts): Read<string> {
  const written = resolve(facts.workingDir, text)
  const name = withHome(unquoted(text), facts)
  if (hasComment(text) && !facts.hasContent(written) && !facts.hasContent(resolve(facts.workingDir, name)))
    return { must: `a folder ${NO_COMMENT}` }
  if (name === text && !UNEXPANDED.test(name)) return { value: written }
  if (facts.hasContent(written)) return { value: written, warning: keptName([text]) }
  if (UNEXPANDED.test(name)) return { must: 'a folder: Anvil expands quotes and ~/ (if HOME is set), and nothing else' }
  return { value: resolve(facts.workingDir, name) }
}

/** Parses ANVIL_DATA_DIRS. `state` is the state folder, which records the paths of known drives. */
export function dataDirs(text: string, state: string, facts: FolderFacts): Read<string[]> {
  const path = (name: string): string => resolve(facts.workingDir, name)
  const isInUse = (name: string): boolean => facts.hasContent(path(name)) || facts.hadDrive(state, path(name))
  if (text === NO_DRIVES || (unquoted(text) === NO_DRIVES && !isInUse(text))) return { value: [] }
  const kept: string[] = []
  const folders: string[] = []
  for (const [written, name] of itemsOf(text)) {
    const names = expanded(withHome(name, facts))
    if (hasComment(text) && hasComment(written) && ![written, ...names].some(isInUse))
      return { must: `folders ${NO_COMMENT}` }
    const isValid = names.length > 0 && !names.some((one) => one === '' || UNEXPANDED.test(one))
    if ((!isValid || names[0] !== written) && isInUse(written)) kept.push(written)
    else if (!isValid) return { must: `folders, separated by commas: ${EXPANDED}` }
    folders.push(...(kept.includes(written) ? [written] : names).map(path))
  }
  if (folders.length < 1 || folders.length > MAX_DRIVES_PER_NODE) {
    const none = `"${NO_DRIVES}" for a gateway without drives`
    return { must: `1 to ${MAX_DRIVES_PER_NODE} folders, separated by commas, or ${none}` }
  }
  if (folders.some((one, i) => folders.some((other, j) => i !== j && isInside(one, other)))) {
    return { must: 'different folders, none within another: each is a failure domain of its own' }
  }
  return { value: folders, ...(kept.length > 0 && { warning: keptName(kept) }) }
}

/** Returns what ANVIL_DATA_DIRS must be if its folders contradict those of `anvil admin drive add`, or else null. */
export function conflictWithAdded(listed: readonly string[], added: readonly string[]): string | null {
  const further = added.filter((path) => !listed.includes(path))
  const nested = further.find((path) => listed.some((other) => isInside(path, other) || isInside(other, path)))
  if (nested !== undefined)
    return `folders that are neither within nor around ${nested}, which \`anvil admin drive add\` has added`
  const most = MAX_DRIVES_PER_NODE - further.length
  return listed.length > most
    ? `at most ${most} folders, because \`anvil admin drive add\` has added ${further.length}`
    : null
}

const keptName = (names: readonly string[]): string =>
  `folders with exactly these names are in use, so the names are not expanded: ${names.join(', ')}`

const unquoted = (text: string): string => QUOTED.exec(text)?.[2]?.trim() ?? text

/**
 * Splits a comma-separated list. Returns a pair for each item: the text as it was written, and the text without quotes.
 * Quotes may enclose one item or the whole list.
 */
function itemsOf(text: string): [written: string, name: string][] {
  const items = list(text)
  const isQuoted = QUOTED.test(text) && !QUOTED.test(items[0]!)
  return items.flatMap((item, at): [string, string][] => {
    const name = isQuoted ? item.slice(at === 0 ? 1 : 0, at === items.length - 1 ? -1 : undefined).trim() : item
    return name === '' ? [] : [[item, unquoted(name)]]
  })
}

const withHome = (name: string, { homeDir }: FolderFacts): string =>
  homeDir !== undefined && /^~(\/|$)/.test(name) ? join(homeDir, name.slice(1)) : name

/**
 * Expands ranges: `d{1...3}` gives d1, d2 and d3. A backward range gives no names. At most MAX_DRIVES_PER_NODE + 1
 * names are returned, which is enough to detect that there are too many.
 */
function expanded(name: string): string[] {
  const range = RANGE.exec(name)
  if (range === null) return [name]
  const [whole, from, to, fromLetter = '', toLetter = ''] = range
  const [first, last] = from === undefined ? [fromLetter.charCodeAt(0), toLetter.charCodeAt(0)] : [+from, Number(to)]
  const width = from?.startsWith('0') === true && from.length > 1 ? Math.max(from.length, to!.length) : 0
  const rests = expanded(name.slice(range.index + whole.length))
  return Array.from({ length: Math.min(last - first, MAX_DRIVES_PER_NODE) + 1 }, (_, i) => first + i)
    .map((value) => (from === undefined ? String.fromCharCode(value) : String(value).padStart(width, '0')))
    .flatMap((value) => rests.map((rest) => name.slice(0, range.index) + value + rest))
    .slice(0, MAX_DRIVES_PER_NODE + 1)
}

/** Whether the path `inner` equals `outer` or is below it. */
export function isInside(inner: string, outer: string): boolean {
  const way = relative(outer, inner)
  return way === '' || (way !== '..' && !way.startsWith('../') && !isAbsolute(way))
}
