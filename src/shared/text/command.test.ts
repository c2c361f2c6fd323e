import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { command, splitCommands } from './command.ts'
import { Names } from './names.ts'

const VALUES = [
  'plain',
  '',
  'a b',
  "it's",
  '"',
  '`id`',
  '$(id)',
  '$HOME',
  '~',
  '#x',
  'a;b',
  'a\nb',
  '*',
  '\\',
  'é',
  '!',
]

test('a shell reads each value as it was given, also after the command was cut out of its sentence', () => {
  for (const value of VALUES) {
    const pieces = splitCommands(`the node's disk: run ${command`printf '<%s>' ${value} --to=${value}`}, or don't`)
    assert.equal(pieces.length, 3, value)
    assert.equal(execFileSync('sh', ['-c', pieces[1]!.slice(1, -1)], { encoding: 'utf8' }), `<${value}><--to=${value}>`)
  }
})

test('names replace the ids in sentences, and commands keep them', () => {
  const driveId = 'ab'.repeat(16)
  const names = new Names(
    [{ nodeId: 'n', hostName: 'host1' }],
    [{ driveId, nodeId: 'n', path: '/a b', state: 'active' }],
  )
  const advice = command`anvil admin drain drive ${driveId}`
  assert.equal(names.inText(`drive ${driveId} works: run ${advice}`), `drive host1:/a b works: run ${advice}`)
})
