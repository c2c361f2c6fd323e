/** Installs Anvil with the real npm, as docs/install/packages.md says, runs it and upgrades it. The steps build on each other. */
// @set safety
import assert from 'node:assert/strict'
import fs from 'node:fs'
import path from 'node:path'
import { after, before, test } from 'node:test'
import { blockWith } from '../../support/console/pages.ts'
import { NodeProcess } from '../../support/node-process.ts'
import {
  bare,
  checkout,
  commit,
  copyCheckout,
  copyIn,
  dir,
  env,
  globalCache,
  lendAddon,
  prefix,
  ROOT,
  run,
  shell,
  start,
} from '../../support/npm-install.ts'

let node: NodeProcess

before(async () => {
  await copyCheckout()
  node = await NodeProcess.create({ checkout: prefix, env })
})

after(async () => {
  await node.dispose()
  fs.rmSync(dir, { recursive: true, force: true })
})

test('the package has no tests and nothing that was built', async () => {
  const listed = await run('npm pack --dry-run --json', ROOT)
  assert.match(listed, /"package-lock\.json"/)
  assert.doesNotMatch(listed, /\.test\.ts"|\.node"|"(native\/target|test|dist|\.cache|anvil-data)\//)
})

test('npm installs the packed file globally', async () => {
  assert.match(await run(blockWith('docs/install/packages.md', 'npm pack').text, checkout), /^\d+\.\d+\.\d+\n$/m)
})

test('without compilers, help works, and a node says what is missing', async () => {
  for (const words of ['--help', '--init-cluster --help', 'tune --help', 'admin --help', 'cluster --help'])
    assert.match(await run(`anvil ${words}`, dir, bare), /^Usage: anvil/)
  for (const words of ['', '--init-cluster', 'tune', 'admin metadata restore']) {
    const { code, stderr } = await shell(`anvil ${words}`, dir, bare)
    assert.equal(code, 1)
    assert.match(stderr, /^anvil: .* still needs\n {2}- a C compiler.*\n {2}- Rust.*\n$/)
  }
})

test('a cache that cannot be used is named with the remedy', async () => {
  for (const XDG_CACHE_HOME of ['/dev/null', path.join(dir, 'node_modules'), '']) {
    const { code, stderr } = await shell('anvil --version', dir, { XDG_CACHE_HOME, HOME: '' })
    assert.equal(code, 1)
    assert.match(stderr, /^anvil: .*et XDG_CACHE_HOME to a folder .*\n$/)
  }
})

test('a node starts, stores an object and serves the console', async () => {
  lendAddon(globalCache)
  await start(node)
  await run('anvil mb anvil://photos && echo kept | anvil cp - anvil://photos/first')
  assert.equal(await run('anvil cat anvil://photos/first'), 'kept\n')
  assert.match(await (await fetch(`http://127.0.0.1:${node.consolePort}/`)).text(), /<script/)
  assert.doesNotMatch(node.log(), /npx anvil/)
  assert.equal(await run(`find prefix/lib/node_modules/anvil/ -cnewer cache/anvil/*/package.json`), '')
})

test('a node does not put its data into node_modules', async () => {
  const installed = path.join(prefix, 'lib/node_modules/anvil')
  const { code, stderr } = await shell('anvil --init-cluster', installed, { ...node.env, ANVIL_STATE_DIR: '' })
  assert.equal(code, 1)
  assert.match(stderr, /^anvil: .*anvil-data is inside node_modules.*\n$/)
  assert.equal(fs.existsSync(path.join(installed, 'anvil-data')), false)
})

test('a global upgrade from git keeps the data and the addon, and drops old files', async () => {
  await node.stop()
  const dropped = path.join(copyIn(globalCache), 'src/dropped-later.ts')
  assert.ok(fs.existsSync(dropped))
  await run('rm src/dropped-later.ts *.tgz && npm pkg set version=99.0.0', checkout)
  await commit()
  await run('npm install --global "git+file://$PWD"', checkout)
  assert.match(await run('anvil --version', dir, bare), /^99\.0\.0(\+[\da-f]{8})?\n$/)
  assert.equal(fs.existsSync(dropped), false)
  await start(node)
  assert.equal(await run('anvil cat anvil://photos/first'), 'kept\n')
  await node.stop()
})
