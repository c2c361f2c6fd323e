/**
 * Commands that only show something must change no row and no file. Every command must be in one of the two lists here.
 */
// @set safety
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { CreateBucketCommand } from '@aws-sdk/client-s3'
import { Command } from 'commander'
import { addAdminCommands, ONLY_LOOKING } from '../../../src/main/cli/admin/commands.ts'
import { addBenchCommands } from '../../../src/main/cli/bench/commands.ts'
import { addClusterCommands } from '../../../src/main/cli/cluster/commands.ts'
import { addExamples } from '../../../src/main/cli/examples.ts'
import { addFileCommands } from '../../../src/main/cli/files/commands.ts'
import { addModelCommands } from '../../../src/main/cli/models/commands.ts'
import { NodeProcess } from '../../support/node-process.ts'
import { beginImport, untilImported } from '../../support/servers/other-stores.ts'

const LOOKING = [
  ...[...ONLY_LOOKING].map((command) => `admin ${command}`),
  'cluster events',
  'cluster may-stop',
  'cluster report',
  'cluster status',
]
/** Clients of S3: they open no database. */
const FILES = [
  'copy',
  'mirror',
  'presign',
  'completion',
  'login',
  'ls',
  'cp',
  'mv',
  'sync',
  'rm',
  'cat',
  'stat',
  'mb',
  'rb',
  'share',
  'du',
  'find',
  'models pull',
  'models push',
  'models ls',
  'models rm',
  'token',
]
/** They write only to a bucket or a node of their own. */
const MEASURING = ['bench', 'tune']
/** It never ends. test/e2e/monitoring/trace-and-report.test.ts runs it. */
const ENDLESS = ['cluster trace']
const CHANGING = [
  'admin app create',
  'admin app delete',
  'admin app set-rate-limit',
  'admin app disable',
  'admin app drop-old-secret',
  'admin app enable',
  'admin app rotate-secret',
  'admin apply',
  'admin bucket add-destination',
  'admin bucket delete-policy',
  'admin bucket import',
  'admin bucket remove-destination',
  'admin bucket set-default-encryption',
  'admin bucket set-quota',
  'admin bucket set-public-access',
  'admin bucket set-storage-class',
  'admin class remove',
  'admin class set',
  'admin drain drive',
  'admin drain node',
  'admin drive add',
  'admin drive remove',
  'admin drive replace',
  'admin drive set-kind',
  'admin fsck',
  'admin kms-key create',
  'admin kms-key disable',
  'admin kms-key enable',
  'admin kms-key rotate',
  'admin metadata add-database',
  'admin metadata export',
  'admin metadata hand-over',
  'admin metadata import',
  'admin metadata move',
  'admin metadata move-bucket',
  'admin metadata restore',
  'admin metadata resume',
  'admin metadata set-database-url',
  'admin metadata store-export',
  'admin migrate',
  'admin invitation revoke',
  'admin node maintenance',
  'admin node remove',
  'admin policy grant',
  'admin policy revoke',
  'admin recovery-kit',
  'admin regions create',
  'admin rebalance',
  'admin regions set-endpoint',
  'admin removal confirm',
  'admin repair now',
  'admin repair rate',
  'admin scrub',
  'admin secrets rewrap',
  'admin secrets set',
  'admin tenant create',
  'admin tenant set-quota',
  'admin tenant delete',
  'cluster invite',
]

let node: NodeProcess
before(async () => {
  node = await NodeProcess.create()
})
after(() => node.dispose())

test('every command is in one of the lists', async () => {
  const program = new Command()
  await addAdminCommands(program)
  addClusterCommands(program)
  addBenchCommands(program)
  assert.deepEqual(addExamples(program), [], 'commands without an example')
  addFileCommands(program)
  addModelCommands(program)
  const leaves = (command: Command, path: string[]): string[] =>
    command.commands.length === 0
      ? [path.join(' ')]
      : command.commands.flatMap((one) => leaves(one, [...path, one.name()]))
  assert.deepEqual(
    leaves(program, []).toSorted(),
    [...LOOKING, ...CHANGING, ...FILES, ...MEASURING, ...ENDLESS].toSorted(),
  )
})

test('without a deployment, commands that only look do not create one', async () => {
  for (const args of [
    ['--version'],
    ['--init-cluster', '--help'],
    ['admin', 'drive', 'replace', '/data', '--help'],
    ['admin', 'migrate', '--help'],
  ]) {
    assert.equal((await node.anvil(...args)).code, 0, args.join(' '))
  }
  for (const command of ['admin app list', 'admin status', 'cluster status'])
    assert.equal((await node.anvil(...command.split(' '))).code, 1, command)
  assert.equal(existsSync(node.stateDir), false)
})

test('with a running node, commands that only look write to no database', async () => {
  await node.start()
  await node.s3().send(new CreateBucketCommand({ Bucket: 'empty' }))
  await beginImport(node, 'imported', node, '--bucket', 'empty')
  await untilImported(node, 'imported')
  // Postgres logs every statement that writes, for the sessions of the commands only.
  node.env['NODE_OPTIONS'] = `--import=${import.meta.resolve('../../support/log-writes.ts')}`
  const written = (): string[] =>
    readFileSync(join(node.stateDir, 'postgres', 'postgres.log'), 'utf8')
      .split('\n')
      .filter((line) => / LOG: {2}(statement|execute)/.test(line))
  assert.equal((await node.anvil('admin', 'tenant', 'create', '--name', 'new')).code, 0)
  const before = written()
  assert.ok(before.length > 0, 'a command that writes shows in the log')
  const needed: Record<string, string[]> = {
    'admin bucket import-report': ['imported'],
    'admin policy list': ['--json', '--app', node.credentials.accessKeyId],
  }
  await Promise.all(
    LOOKING.map(async (command) => {
      const { code, stderr } = await node.anvil(...command.split(' '), ...(needed[command] ?? ['--json']))
      // the only node may not stop
      assert.equal(code, command === 'cluster may-stop' ? 1 : 0, `${command}: ${stderr}`)
    }),
  )
  assert.deepEqual(written(), before)
})
