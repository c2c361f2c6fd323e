/**
 * uWebSockets.js wants glibc 2.38. On older ones a copy of its library is patched to load, and a small shim brings the
 * symbols that are missing. `prepared.json` tells the loader (src/main/gateway/http/load-uws.ts) what to load.
 */
import { spawnSync } from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import { nameOf, ownBuild } from './build.mjs'
import { weakenNewerGlibc } from './elf.mjs'
import { SetupFailure } from './failure.mjs'
import { modulesDir, node24, root, uwsDir } from './paths.mjs'
import { atLeast } from './prerequisites.mjs'
import { runStep, say } from './run.mjs'
import { fingerprint, readStamp, replaceFile, writeStamp } from './stamp.mjs'

const NODE_24_ABI = 137
const WANTED_GLIBC = [2, 38]
const headers = path.join(modulesDir, 'node-api-headers', 'include')
const here = path.join(root, 'scripts', 'setup')
const shimSource = path.join(here, 'glibc-shim.c')

/** @param {import('./build.mjs').Build} build */
export function uwsFor(build) {
  const original = path.join(
    build.folder,
    'node_modules',
    'uWebSockets.js',
    `uws_linux_${build.arch}_${NODE_24_ABI}.node`,
  )
  const into = path.join(build.folder, path.relative(root, uwsDir))
  const manifest = path.join(into, 'prepared.json')
  const stamp = nameOf('uws', build)
  const current = () =>
    fingerprint(
      [original, shimSource, path.join(here, 'uws.mjs'), path.join(here, 'elf.mjs')],
      `${build.arch} glibc ${build.glibc().join('.')}`,
    )
  return {
    compiles: true,
    needed() {
      return !fs.existsSync(original) || !fs.existsSync(manifest) || readStamp(stamp) !== current()
    },
    async run() {
      if (!fs.existsSync(original))
        throw new SetupFailure(
          `${path.relative(root, original)} is missing: this uWebSockets.js has no build for Node 24 on ${build.arch}`,
        )
      const prepared = atLeast(build.glibc(), WANTED_GLIBC)
        ? { library: null, shim: null }
        : await prepareForOlderGlibc(build, original, into)
      replaceFile(manifest, `${JSON.stringify(prepared)}\n`)
      if (build === ownBuild) tryLoading()
      writeStamp(stamp, current())
    },
  }
}

export const uws = uwsFor(ownBuild)

async function prepareForOlderGlibc(build, original, into) {
  const library = fs.readFileSync(original)
  const weakened = weakenNewerGlibc(library, build.glibc())
  replaceFile(path.join(into, 'uws.node'), library)
  const shim = path.join(into, 'shim.node')
  const fresh = `${shim}.${process.pid}`
  await runStep(
    nameOf('uws', build),
    `preparing uWebSockets.js for glibc ${build.glibc().join('.')} (${weakened.join(', ')} made optional)`,
    build.compiler,
    ['-shared', '-fPIC', '-O2', '-Wall', '-Werror', `-I${headers}`, '-o', fresh, shimSource],
  )
  fs.renameSync(fresh, shim)
  return { library: 'uws.node', shim: 'shim.node' }
}

/** Better a clear line now than a crash at the start of the gateway. */
function tryLoading() {
  const loader = path.join(root, 'src', 'main', 'gateway', 'http', 'load-uws.ts')
  const script = `const { loadUws } = await import(${JSON.stringify(loader)}); if (typeof loadUws().App !== 'function') throw new Error('no App')`
  const { status, stderr } = spawnSync(node24, ['--input-type=module', '-e', script], { encoding: 'utf8', cwd: root })
  if (status === 0) return
  say(stderr)
  throw new SetupFailure('uWebSockets.js does not load on this machine')
}
