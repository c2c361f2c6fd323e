/** `anvil models ls` and `anvil models rm`. */
import { formatBytes, formatCount } from '../../../shared/amounts.ts'
import { fileKey, manifestKey, refsKey } from '../../features/models/layout.ts'
import { printJson, printLine, printRows } from '../output.ts'
import { bucketOf } from '../files/change.ts'
import { objectPages } from '../files/listing.ts'
import { deleteObjects } from '../files/objects.ts'
import { EXIT_NOT_FOUND, FileCommandError } from '../files/outcome.ts'
import { shown } from '../files/place.ts'
import { inSession } from '../files/session.ts'
import type { ModelOptions } from './commands.ts'
import { reposIn, repoToRemove, StoredRepo } from './stored-repo.ts'

export function list(place: string, options: ModelOptions): Promise<void> {
  return inSession(options, async ({ client }) => {
    const rows = []
    for await (const repo of reposIn(client, bucketOf(place).bucket)) {
      const [refs, commits] = await Promise.all([repo.refs(), repo.commits()])
      for (const commit of commits) {
        const manifest = await repo.manifest(commit)
        const files = manifest?.files ?? []
        const state = manifest === null ? 'unfinished' : files.length < manifest.sourceFiles ? 'some files' : 'whole'
        const named = [...refs.keys()].filter((ref) => refs.get(ref) === commit)
        const bytes = files.reduce((sum, { size }) => sum + size, 0)
        rows.push({ type: repo.kind, name: repo.name, commit, refs: named, state, files: files.length, bytes })
      }
    }
    if (options.json === true) return printJson(rows)
    const table = rows.map((row) => ({ ...row, refs: row.refs.join() || null, size: formatBytes(row.bytes) }))
    printRows(table, ['type', 'name', 'commit', 'refs', 'state', 'files', 'size'])
  })
}

/** Removes the refs first, then the manifests, then the files. So the hub never serves a commit that lacks files. */
export function remove(name: string, place: string, { repoType, revision, ...options }: ModelOptions): Promise<void> {
  return inSession(options, async ({ client }) => {
    const repo = await repoToRemove(new StoredRepo(client, place, repoType, name))
    const [known, all] = await Promise.all([repo.refs(), repo.commits()])
    if (revision === undefined ? all.length + known.size === 0 : !known.has(revision) && !all.includes(revision)) {
      const what = `${revision === undefined ? '' : `revision ${revision} of the `}${repoType} ${name}`
      throw new FileCommandError(`the bucket has no ${what}: \`anvil models ls\` shows all`, EXIT_NOT_FOUND)
    }
    let commits = all
    let isLast = true
    if (revision !== undefined) {
      await repo.changeRefs((refs) => {
        const commit = refs.get(revision) ?? revision
        for (const [ref, target] of refs) if (ref === revision || target === revision) refs.delete(ref)
        commits = [...refs.values()].includes(commit) ? [] : all.filter((one) => one === commit)
        isLast = refs.size === 0 && commits.length === all.length
      })
    }
    const removeAll = (keys: string[]): Promise<void> => deleteObjects(client, repo.bucket, keys)
    if (isLast) await removeAll([refsKey(repo)])
    await removeAll(commits.map((commit) => manifestKey(repo, commit)))
    for (const commit of commits)
      for await (const { objects } of objectPages(client, repo.bucket, fileKey(repo, commit, '')))
        await removeAll(objects.map(({ key }) => key))
    if (options.json === true) printJson({ name, commits })
    else printLine(shown(`removed ${revision ?? name}, with ${formatCount(commits.length, 'commit')}`))
  })
}
