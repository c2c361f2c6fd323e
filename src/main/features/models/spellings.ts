/** The real hub ignores the case of a repository's name, but the keys of a bucket have one. */
import { isRepoName, NO_ORG, type Repo } from './layout.ts'

/** Lists one page of what is directly in `prefix` and sorts after `after`. A folder ends in a slash. */
export type ListPage = (prefix: string, after: string, limit: number) => Promise<string[]>

/** Anybody can make the hub search, so the pages are small, and few. */
const PAGE_ENTRIES = 32
const MAX_PAGES = 32
/** A name has few spellings, unless somebody has made more to slow down the hub. */
const MAX_SPELLINGS = 16

export interface Spellings {
  found: Repo[]
  /** False if the search has reached a limit. There may then be more. */
  isComplete: boolean
}

/** Finds the folders of the repositories whose names differ from that of `repo` at most in case. */
export async function spellingsOf({ kind, name }: Repo, list: ListPage): Promise<Spellings> {
  let pages = 0
  const limited: ListPage = (...page) => (++pages > MAX_PAGES ? Promise.resolve([]) : list(...page))
  const [own, org = NO_ORG] = name.split('/').toReversed()
  const found: Repo[] = []
  for (const orgName of await spelled(limited, `${kind}s/`, org))
    for (const ownName of await spelled(limited, `${kind}s/${orgName}/`, own!))
      found.push({ kind, name: orgName === NO_ORG ? ownName : `${orgName}/${ownName}` })
  const valid = found.filter((repo) => isRepoName(repo.name))
  return { found: valid.slice(0, MAX_SPELLINGS), isComplete: pages <= MAX_PAGES && valid.length <= MAX_SPELLINGS }
}

/** Each page begins at the next spelling that could exist, so the other folders between two spellings are not listed. */
async function spelled(list: ListPage, prefix: string, name: string): Promise<string[]> {
  const folder = `${name.toLowerCase()}/`
  const names: string[] = []
  let seen = ''
  for (let next = nextSpelling(folder, seen); next !== null; next = nextSpelling(folder, seen)) {
    // This sorts just before the folder, and behind names such as `NAME-2` and `NAME.1`.
    const justBefore = `${next.slice(0, -1)}.~`
    const page = await list(prefix, prefix + (justBefore > seen ? justBefore : seen), PAGE_ENTRIES)
    const entries = page.map((key) => key.slice(prefix.length))
    names.push(...entries.filter((one) => one.toLowerCase() === folder).map((one) => one.slice(0, -1)))
    if (entries.length < PAGE_ENTRIES) break
    seen = entries.at(-1)!
  }
  return names
}

/** The first spelling of `lower` that sorts after `after`, or null. Capitals sort before small letters. */
function nextSpelling(lower: string, after: string): string | null {
  if (lower === '') return null
  for (const letter of new Set([lower[0]!.toUpperCase(), lower[0]!])) {
    if (letter > after.charAt(0)) return letter + lower.slice(1).toUpperCase()
    const rest = letter === after[0] ? nextSpelling(lower.slice(1), after.slice(1)) : null
    if (rest !== null) return letter + rest
  }
  return null
}
