/**
 * The hub ignores the case of a name, and policies do not. So the write that makes a new repository must be allowed for
 * its name in every spelling. The check is at the write, because a read cannot tell which of two folders is the stranger's.
 */
import type { Call } from '../../gateway/operations/operation.ts'
import { nullIfMissing } from '../../gateway/operations/object-answer.ts'
import { accessDenied } from '../../s3/errors.ts'
import { refsKey, type Repo } from './layout.ts'
import { type ListPage, spellingsOf } from './spellings.ts'

/** Checks a write of the refs or of a manifest of `repo`, which the policies allow. @throws S3Error AccessDenied */
export async function checkNewName({ bucket, store, intent, permissions }: Call, repo: Repo): Promise<void> {
  const isStored = async (one: Repo): Promise<boolean> =>
    (await store.describeObject({ bucket, key: refsKey(one) }).catch(nullIfMissing)) !== null
  // Nothing in another folder may lock the owner out of a repository.
  if (await isStored(repo)) return
  if (!(await permissions.decide({ ...intent, withholdsAnyCase: true }))) throw refusal(repo)
  const list: ListPage = async (prefix, after, limit) => {
    const { entries } = await store.listObjects({ bucketId: bucket.id, delimiter: '/', prefix, after, limit })
    return entries.map((entry) => (entry.kind === 'prefix' ? entry.prefix : entry.key))
  }
  const { found, isComplete } = await spellingsOf(repo, list)
  if (!isComplete)
    throw accessDenied(`The bucket has too many folders that differ from ${repo.name} only in case. Remove some.`)
  for (const other of found) {
    if (other.name === repo.name || !(await isStored(other))) continue
    // Without the condition, because somebody who may only create objects cannot replace the other refs.
    if (!(await permissions.decide({ ...intent, key: refsKey(other), condition: undefined }))) throw refusal(repo)
  }
}

const refusal = ({ kind, name }: Repo): Error =>
  accessDenied(`The case of a ${kind}'s name does not matter, and you may not write ${name} in another case.`)
