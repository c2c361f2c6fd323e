/** The real hub ignores the case of a repository's name, but the keys of a bucket have one. */
import { isRepoName, NO_ORG, repoPrefix, type Repo } from './layout.ts'

/** Lists one page of what is directly in `prefix` and sorts after `after`. A folder ends in a slash, and has no time. */
export type ListPage = (prefix: string, after: string, limit: number) => Promise<{ key: string; modifiedMs?: number }[]>

/** Anybody can make the hub search, so the pages are small, and few. */
const PAGE_ENTRIES = 32
const MAX_PAGES = 32
const MAX_SPELLINGS = 16
/** The age of a repository is that of the oldest of so many of its entries. */
const DATED_ENTRIES = 1000

/**
 * Finds the spelling that was stored first. Only that one is served, because policies compare with case: somebody who
 * may not write `Acme/Model` can still write `acme/model`.
 * @returns `isShadow` if `repo` is spelled like a later one, or if the first cannot be found
 */
export async function firstSpelling(repo: Repo, list: ListPage): Promise<{ first?: Repo; isShadow: boolean }> {
  const { found, isComplete } = await spellingsOf(repo, list)
  if (!isComplete || found.length > MAX_SPELLINGS) return { isShadow: true }
  if (found.length <= 1) return { first: found[0], isShadow: false }
  const dated: { one: Repo; storedMs: number }[] = []
  for (const one of found) {
    const times = (await list(repoPrefix(one), '', DATED_ENTRIES)).flatMap(({ modifiedMs }) => modifiedMs ?? [])
    if (times.length > 0) dated.push({ one, storedMs: Math.min(...times) })
  }
  const [first, ...later] = dated.toSorted((a, b) => a.storedMs - b.storedMs).map(({ one }) => one)
  return { first, isShadow: later.some(({ name }) => name === repo.name) }
}

/** Returns the stored repositories whose names differ from that of `repo` at most in case. */
export async function spellingsOf(
  { kind, name }: Repo,
  list: ListPage,
): Promise<{ found: Repo[]; isComplete: boolean }> {
  let pages = 0
  const limited: ListPage = (...page) => (++pages > MAX_PAGES ? Promise.resolve([]) : list(...page))
  const [own, org = NO_ORG] = name.split('/').toReversed()
  const found: Repo[] = []
  for (const orgName of await spelled(limited, `${kind}s/`, org))
    for (const ownName of await spelled(limited, `${kind}s/${orgName}/`, own!))
      found.push({ kind, name: orgName === NO_ORG ? ownName : `${orgName}/${ownName}` })
  return { found: found.filter((repo) => isRepoName(repo.name)), isComplete: pages <= MAX_PAGES }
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
    const entries = page.map(({ key }) => key.slice(prefix.length))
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
