/** Anvil from npm for another user, in a project, and in a checkout. The steps build on each other. */
// @set extra
// @covers bin/ scripts/setup/ package.json docs/install/packages.md
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import { after, before, test } from 'node:test'
import { PutObjectCommand } from '@aws-sdk/client-s3'
import { blockWith } from '../../support/console/pages.ts'
import { NodeProcess } from '../../support/node-process.ts'
import {
  ADDON,
  bare,
  checkout,
  copyCheckout,
  copyIn,
  dir,
  env,
  globalCache,
  lendAddon,
  movePackages,
  prefix,
  project,
  projectCache,
  run,
  shell,
  start,
  systemPath,
  tools,
  toolsWithNpm,
} from '../../support/npm-install.ts'

const NOBODY = 65534

let node: NodeProcess

before(async () => {
  await copyCheckout()
  node = await NodeProcess.create({ checkout: prefix, env })
  await run(blockWith('docs/install/packages.md', 'npm pack').text, checkout)
  lendAddon(globalCache)
  await start(node)
  await run('anvil mb anvil://photos')
})

after(async () => {
  await node.dispose()
  fs.rmSync(dir, { recursive: true, force: true })
})

test('another user copies files without the addon, also with first commands at the same time', async () => {
  const home = path.join(dir, 'other')
  fs.mkdirSync(home)
  fs.chmodSync(home, 0o777)
  const body = randomBytes(100_000)
  for (const ChecksumAlgorithm of ['CRC32C', 'CRC64NVME'] as const)
    await node
      .s3()
      .send(new PutObjectCommand({ Bucket: 'photos', Key: ChecksumAlgorithm, Body: body, ChecksumAlgorithm }))
  const large = randomBytes(40 << 20)
  fs.writeFileSync(path.join(home, 'large'), large)
  const settings = {
    ...bare,
    HOME: home,
    XDG_CACHE_HOME: '',
    AWS_ENDPOINT_URL: node.endpoint,
    AWS_REGION: 'us-east-1',
    AWS_ACCESS_KEY_ID: node.credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: node.credentials.secretAccessKey,
  }
  // Node may lie in root's home folder, where other users cannot run it.
  const isShared = process.getuid!() === 0 && !fs.realpathSync(path.join(tools, 'node')).startsWith('/root/')
  const asOther = (command: string): Promise<string> => run(command, home, settings, isShared ? NOBODY : undefined)
  await Promise.all([
    asOther('anvil cp large anvil://photos/ && anvil cp anvil://photos/large back'),
    asOther('anvil cp anvil://photos/CRC32C .'),
    asOther('anvil cp anvil://photos/CRC64NVME .'),
  ])
  for (const [name, bytes] of Object.entries({ back: large, CRC32C: body, CRC64NVME: body }))
    assert.ok(fs.readFileSync(path.join(home, name)).equals(bytes), name)
  assert.equal(fs.existsSync(path.join(copyIn(path.join(home, '.cache')), ADDON)), false)
})

test('npm installs from git into a project, where npx runs Anvil', async () => {
  await node.stop()
  const settings = { XDG_CACHE_HOME: projectCache, PATH: systemPath.join(':') }
  const commands = blockWith('docs/install/packages.md', 'git+file').text.replace('$HOME/anvil', `'${checkout}'`)
  assert.match(await run(commands, project, settings), /^\d+\.\d+\.\d+$/m)
  lendAddon(projectCache)
  movePackages(copyIn(globalCache), copyIn(projectCache))
  const installed = path.join(project, 'node_modules/anvil')
  const second = await NodeProcess.create({ checkout: installed, env: { ...env, ...settings } })
  try {
    await start(second)
    await run('npx anvil mb anvil://notes && npx anvil cp package.json anvil://notes/', project, settings)
    assert.match(await run('npx anvil ls anvil://notes', project, settings), /package\.json/)
  } finally {
    await second.dispose()
  }
})

test('in a checkout, too, only a node needs compilers', async () => {
  movePackages(copyIn(projectCache), checkout)
  assert.match(await run('bin/anvil --version', checkout, bare), /^\d+\.\d+\.\d+(\+[\da-f]{8})?\n$/)
  for (const command of ['bin/anvil --init-cluster', 'npm run build']) {
    const { code, stderr } = await shell(command, checkout, { ...bare, PATH: await toolsWithNpm() })
    assert.equal(code, 1)
    assert.match(stderr, /still needs\n.*\n {2}- Rust/)
  }
})
