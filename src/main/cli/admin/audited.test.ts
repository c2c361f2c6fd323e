import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Command } from 'commander'
import type { ClientBase } from 'pg'
import { addAdminCommands } from './commands.ts'
import { auditCommand, noteCommand } from './audited.ts'

const written: string[] = []
const client = {
  query: (_: string, values: unknown[]) => Promise.resolve(written.push(JSON.stringify(values))),
} as unknown as ClientBase

test('a command is written down once, without the passwords of its URLs', async () => {
  auditCommand('anvil admin metadata set-database-url', {
    number: '1',
    url: 'postgres://anvil:hunter2@db.test/anvil?password=hunter2',
    endpoint: 'https://a:hunter2@b.test',
    json: true,
  })
  await noteCommand(client)
  await noteCommand(client)
  assert.equal(written.length, 1)
  for (const part of ['set-database-url', 'db.test/anvil', 'https://a:…@b.test'])
    assert.ok(written[0]!.includes(part), written[0])
  assert.ok(!written[0]!.includes('hunter2'))
})

test('the entry has the arguments and the options of the command', async () => {
  const program = new Command()
  await addAdminCommands(program, 'metadata')
  const path = ['admin', 'metadata', 'move-bucket']
  path.reduce((command, name) => command.commands.find((one) => one.name() === name)!, program).action(() => {})
  await program.parseAsync([...path, 'photos', '--to', '1'], { from: 'user' })
  await noteCommand(client)
  assert.match(written.at(-1)!, /anvil admin metadata move-bucket/)
  assert.deepEqual(JSON.parse((JSON.parse(written.at(-1)!) as string[]).at(-1)!), { name: 'photos', to: '1' })
})
