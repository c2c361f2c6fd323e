/** Finds the commit of a checkout or a package. It reads git's files, because starting git would slow every command. */
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'

/** Packages, images and git's archives have the commit in this file. */
export const COMMIT_FILE = 'commit.txt'

/** Returns the id of the commit in this folder, or '' if it is not known. */
export function commitOf(root: string): string {
  const found = checkedOut(root) || textOf(join(root, COMMIT_FILE))
  return /^[\da-f]{40,64}$/.test(found) ? found : ''
}

function checkedOut(root: string): string {
  // In a worktree, .git is a file that names the worktree's folder, and that names the folder with the branches.
  const own = resolve(root, /^gitdir: (.*)$/.exec(textOf(join(root, '.git')))?.[1] ?? '.git')
  const head = textOf(join(own, 'HEAD'))
  const [, branch] = /^ref: (.*)$/.exec(head) ?? []
  if (branch === undefined) return head
  const shared = resolve(own, textOf(join(own, 'commondir')))
  const packed = (): string | undefined =>
    textOf(join(shared, 'packed-refs'))
      .split('\n')
      .find((line) => line.endsWith(` ${branch}`))
      ?.split(' ')[0]
  return textOf(join(shared, branch)) || (packed() ?? '')
}

/** Returns '' for a file that cannot be read. The version then has no commit. */
function textOf(file: string): string {
  try {
    return readFileSync(file, 'utf8').trim()
  } catch (error) {
    if ('syscall' in (error as Error)) return ''
    throw error
  }
}
