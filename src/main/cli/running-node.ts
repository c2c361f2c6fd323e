/**
 * Finds the node that runs on this host, and reads its settings. So commands also work in a shell that does not have
 * them.
 *
 * A running node leaves a small file without secrets in its state folder, and in the checkout for shells that do not
 * know that folder. The settings themselves are read from the node's process, as only its user (and root) can.
 */
import { readdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { stateDir as stateDirOf } from '../config/folders.ts'
import type { Environment } from '../config/load.ts'
import { folderFacts } from '../config/platform.ts'
import { AdminError } from '../../shared/admin-error.ts'
import { hasCode, readPrivateFile, writePrivateFile } from '../secrets/private-file.ts'

interface Note {
  pid: number
  /** When the process started, in ticks of the kernel: a later process may get the same pid. */
  started: string
  stateDir: string
  endpoint: string
  region: string
}

export interface FoundNode extends Note {
  /** Its settings. The state folder is an absolute path. */
  env: Environment
  /** Relative paths of its settings start here. */
  workingDir: string
}

const DEFAULT_STATE_DIR = 'anvil-data'
const noteIn = (stateDir: string): string => join(stateDir, 'running.json')
/** A file for each node that was started from this checkout. */
const CHECKOUT_NOTES = fileURLToPath(new URL('../../../.cache/running', import.meta.url))

/** @returns what removes the note when the node stops */
export function leaveNote(node: Pick<Note, 'stateDir' | 'endpoint' | 'region'>): () => void {
  notesOfCheckout() // nothing else may ever look at old ones
  const note: Note = { pid: process.pid, started: startOf(process.pid)!, ...node }
  const files = [noteIn(node.stateDir), join(CHECKOUT_NOTES, String(process.pid))].filter((file) => write(file, note))
  return () => {
    for (const file of files) if (read(file)?.pid === process.pid) rmSync(file, { force: true })
  }
}

/**
 * The node of ANVIL_STATE_DIR. Without that setting, the one of the default folder, or else the only one that was
 * started from this checkout. @throws AdminError if there are several
 */
export function runningNode(env: Environment): FoundNode | null {
  const given = env['ANVIL_STATE_DIR']?.trim()
  if (given) {
    const folder = stateDirOf(given, folderFacts(env))
    return 'value' in folder ? find(noteIn(folder.value)) : null
  }
  const usual = find(noteIn(resolve(DEFAULT_STATE_DIR)))
  if (usual !== null) return usual
  const others = notesOfCheckout().flatMap((file) => find(file) ?? [])
  if (others.length > 1)
    throw new AdminError(
      'several nodes run on this host: name the folder of one in ANVIL_STATE_DIR ' +
        `(${others.map(({ stateDir }) => stateDir).join(', ')})`,
    )
  return others[0] ?? null
}

/** Removes those of nodes that were killed. */
function notesOfCheckout(): string[] {
  try {
    return readdirSync(CHECKOUT_NOTES)
      .filter((name) => /^\d+$/.test(name))
      .flatMap((name) => {
        const file = join(CHECKOUT_NOTES, name)
        if (startOf(Number(name)) !== null) return file
        rmSync(file, { force: true })
        return []
      })
  } catch (error) {
    // none yet, or another user's
    if (hasCode(error, 'ENOENT') || hasCode(error, 'EACCES') || hasCode(error, 'EROFS')) return []
    throw error
  }
}

function find(file: string): FoundNode | null {
  const note = read(file)
  if (note === null || startOf(note.pid) !== note.started) return null
  try {
    const variables = readFileSync(`/proc/${note.pid}/environ`, 'utf8')
      .split('\0')
      .filter((one) => one.includes('='))
    const env = Object.fromEntries(
      variables.map((one) => [one.slice(0, one.indexOf('=')), one.slice(one.indexOf('=') + 1)]),
    )
    return {
      ...note,
      env: { ...env, ANVIL_STATE_DIR: note.stateDir },
      workingDir: readlinkSync(`/proc/${note.pid}/cwd`),
    }
  } catch (error) {
    // somebody else's, or it has ended just now
    if (hasCode(error, 'EACCES') || hasCode(error, 'EPERM') || hasCode(error, 'ENOENT') || hasCode(error, 'ESRCH'))
      return null
    throw error
  }
}

function read(file: string): Note | null {
  try {
    const text = readPrivateFile(file)
    return text === null ? null : (JSON.parse(text) as Note)
  } catch (error) {
    if (hasCode(error, 'EACCES') || error instanceof SyntaxError) return null // somebody else's
    throw error
  }
}

/** A checkout that the node may not write to, such as that of an image, has no note. */
function write(file: string, note: Note): boolean {
  try {
    writePrivateFile(file, `${JSON.stringify(note)}\n`)
    return true
  } catch (error) {
    // ENOENT: the file system is read-only, and a parent folder is missing.
    if (hasCode(error, 'EACCES') || hasCode(error, 'EROFS') || hasCode(error, 'EPERM') || hasCode(error, 'ENOENT'))
      return false
    throw error
  }
}

/** The 22nd field of /proc/PID/stat; the second, the name, may contain spaces. */
function startOf(pid: number): string | null {
  try {
    return (
      readFileSync(`/proc/${pid}/stat`, 'latin1')
        .replace(/^.*\) /s, '')
        .split(' ')[19] ?? null
    )
  } catch (error) {
    if (hasCode(error, 'ENOENT') || hasCode(error, 'ESRCH')) return null
    throw error
  }
}
