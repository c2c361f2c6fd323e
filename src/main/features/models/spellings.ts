/** The real hub ignores the case of a repository's name, but the keys of a bucket have one. */
import { isRepoName, NO_ORG, type Repo } from './layout.ts'

/** Lists the folders that are directly in `prefix` and sort after `after`, by their whole keys with the last slash. */
export type Folders = (prefix: string, after: string) => AsyncIterable<string>

/** A name has few spellings, unless somebody has made more to slow down the hub. */
const MAX_SPELLINGS = 4

/** Returns the stored repositories whose names differ from that of `repo` at most in case. */
export async function spellingsOf({ kind, name }: Repo, folders: Folders): Promise<Repo[]> {
  const [own, org = NO_ORG] = name.split('/').toReversed()
  const found: Repo[] = []
  for (const orgName of await spelled(folders, `${kind}s/`, org))
    for (const ownName of await spelled(folders, `${kind}s/${orgName}/`, own!))
      found.push({ kind, name: orgName === NO_ORG ? ownName : `${orgName}/${ownName}` })
  return found.filter((repo) => isRepoName(repo.name))
}

/** All spellings of a name sort between that in capitals and that in small letters. */
async function spelled(folders: Folders, prefix: string, name: string): Promise<string[]> {
  const last = `${prefix}${name.toLowerCase()}/`
  const names: string[] = []
  for await (const folder of folders(prefix, prefix + name.toUpperCase())) {
    const other = folder.slice(prefix.length, -1)
    if (other.toLowerCase() === name.toLowerCase()) names.push(other)
    if (folder >= last || names.length === MAX_SPELLINGS) break
  }
  return names
}
