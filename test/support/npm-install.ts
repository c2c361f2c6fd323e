/**
 * A copy of the checkout, and a shell in which the real npm installs it. A build of the addon takes minutes, so the
 * working copies get the addon of this checkout.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { outputOf, type NodeProcess, type Output } from './node-process.ts'

export const ROOT = path.resolve(import.meta.dirname, '../..')
const FIRST_START_MS = 280_000
export const ADDON = 'native/addon/anvil.node'

export const dir = fs.mkdtempSync(path.join(tmpdir(), 'anvil npm-'))
export const [checkout, prefix, project, tools] = ['anvil', 'prefix', 'project', 'tools'].map((name) =>
  path.join(dir, name),
) as [string, string, string, string]
export const globalCache = path.join(dir, 'cache')
export const projectCache = path.join(dir, 'project-cache')
/** `npm test` puts Node 24 first on PATH. A user has the system's Node. */
export const systemPath = process.env['PATH']!.split(':').filter((entry) => !entry.includes('node_modules'))

export const env = {
  ...process.env,
  PATH: [path.join(prefix, 'bin'), ...systemPath].join(':'),
  XDG_CACHE_HOME: globalCache,
  NODE_COMPILE_CACHE: '',
  UWS_SOURCE: 'registry',
  npm_config_prefix: prefix,
  npm_config_loglevel: 'error',
  npm_config_prefer_offline: 'true',
  npm_config_update_notifier: 'false',
  npm_config_audit: 'false',
  npm_config_yes: 'false',
  // npm 12 installs from git only if it is told to.
  npm_config_allow_git: 'all',
  // If the setup does not accept the addon of this checkout, its build fails at once.
  CARGO_TARGET_DIR: '/dev/null/target',
}
/** A host without Rust, a C compiler and npm. */
export const bare = { PATH: `${prefix}/bin:${tools}`, CARGO_HOME: path.join(dir, 'no-cargo') }

export async function copyCheckout(): Promise<void> {
  // The embedded Postgres runs as another user if the test runs as root.
  fs.chmodSync(dir, 0o755)
  for (const folder of [checkout, project, tools]) fs.mkdirSync(folder)
  fs.writeFileSync(path.join(project, 'package.json'), '{}')
  await run('for tool in node readlink sha256sum cut uname find; do ln -s "$(command -v $tool)"; done', tools)
  const files = await run('git -c safe.directory="*" ls-files -z --cached --others --exclude-standard', ROOT)
  for (const file of files.split('\0').filter((name) => name !== '' && fs.existsSync(path.join(ROOT, name))))
    fs.cpSync(path.join(ROOT, file), path.join(checkout, file))
  fs.writeFileSync(path.join(checkout, 'src/dropped-later.ts'), '')
  await run('git init --quiet', checkout)
  await commit()
}

export function shell(command: string, cwd = dir, more: Record<string, string> = {}, uid?: number): Promise<Output> {
  const options = { cwd, env: { ...env, ...more }, uid, gid: uid }
  return outputOf(spawn('/bin/sh', ['-ec', command], { ...options, stdio: ['ignore', 'pipe', 'pipe'] }))
}

/** Resolves with the standard output of a command that must succeed. */
export async function run(...args: Parameters<typeof shell>): Promise<string> {
  const { code, stdout, stderr } = await shell(...args)
  assert.equal(code, 0, `${args[0]}\n${stderr.slice(-3000)}`)
  return stdout
}

export const commit = (): Promise<string> =>
  run('git add --all && git -c user.name=Test -c user.email=test@example.org commit --quiet -m Test', checkout)

export async function toolsWithNpm(): Promise<string> {
  await run('for tool in npm sh; do ln -sf "$(command -v $tool)"; done', tools)
  return tools
}

export async function start(one: NodeProcess): Promise<void> {
  one.launch()
  await one.untilReady(FIRST_START_MS)
}

/** The only working copy in a cache. */
export function copyIn(cache: string): string {
  const names = fs.readdirSync(path.join(cache, 'anvil'))
  assert.equal(names.length, 1)
  return path.join(cache, 'anvil', names[0]!)
}

/** The setup accepts this addon only if the package has exactly the Rust sources of this checkout. */
export function lendAddon(cache: string): void {
  for (const file of [ADDON, '.cache/setup/addon.stamp'])
    fs.cpSync(path.join(ROOT, file), path.join(copyIn(cache), file))
}

/** Saves the time of another `npm ci`. */
export function movePackages(from: string, to: string): void {
  fs.rmSync(path.join(to, 'node_modules'), { recursive: true, force: true })
  fs.renameSync(path.join(from, 'node_modules'), path.join(to, 'node_modules'))
}
