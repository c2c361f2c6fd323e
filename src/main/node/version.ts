/** Anvil's version, from package.json, and its commit. */
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { commitOf } from '../config/commit.ts'

const root = new URL('../../../', import.meta.url)
const manifest = JSON.parse(readFileSync(new URL('package.json', root), 'utf8')) as { version: string }

export const VERSION: string = manifest.version
/** The beginning of the commit's id, or '' if it is not known. */
export const COMMIT: string = commitOf(fileURLToPath(root)).slice(0, 8)
/** Such as `1.2.0+0a1b2c3d`. */
export const FULL_VERSION: string = COMMIT === '' ? VERSION : `${VERSION}+${COMMIT}`
