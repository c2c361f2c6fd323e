/** Builds the browser app of the console again when its sources or the packages change. */
import fs from 'node:fs'
import path from 'node:path'
import { modulesDir, node24, root } from './paths.mjs'
import { runStep } from './run.mjs'
import { fingerprint, readStamp, writeStamp } from './stamp.mjs'

const sourceDir = path.join(root, 'src', 'console')
/** The app also uses code of the node, for example to check policies. */
const alsoIn = [path.join(root, 'src', 'main', 'access'), path.join(root, 'src', 'shared')]
const product = path.join(root, 'dist', 'console', 'index.html')

export const consoleApp = {
  needed() {
    return !fs.existsSync(product) || readStamp('console') !== current()
  },
  async run() {
    const built = current()
    await runStep('console', 'building the console', node24, [
      path.join(modulesDir, 'vite', 'bin', 'vite.js'),
      'build',
      '--config',
      path.join(sourceDir, 'vite.config.ts'),
    ])
    writeStamp('console', built)
  },
}

function current() {
  const sources = [sourceDir, ...alsoIn].flatMap((folder) =>
    fs.readdirSync(folder, { recursive: true }).map((name) => path.join(folder, name)),
  )
  return fingerprint([
    ...sources.filter((file) => /\.\w+$/.test(file) && !file.endsWith('.test.ts')),
    path.join(root, 'package-lock.json'),
  ])
}
