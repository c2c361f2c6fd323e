/** An option must exist for every command that it fits. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Command } from 'commander'
import { addAdminCommands, ONLY_LOOKING } from './commands.ts'

const program = new Command()
await addAdminCommands(program)
const commands = namedCommands(program.commands[0]!)

function namedCommands(command: Command, path: string[] = []): { name: string; options: string[] }[] {
  if (command.commands.length === 0)
    return [{ name: path.join(' '), options: command.options.map(({ flags }) => flags) }]
  return command.commands.flatMap((one) => namedCommands(one, [...path, one.name()]))
}

const having = (option: string): string[] =>
  commands.filter(({ options }) => options.includes(option)).map(({ name }) => name)

test('every command about something that tenants own has --tenant', () => {
  // Names of apps and KMS keys are unique only within a tenant. The name of a bucket is unique, so only lists of
  // buckets need the tenant.
  const fits = (name: string, options: string[]): boolean =>
    options.includes('--app <app>') ||
    /^(app|policy|kms-key) /.test(name) ||
    (name.startsWith('bucket ') && ONLY_LOOKING.has(name) && name !== 'bucket import-report') ||
    ['audit', 'bucket import'].includes(name)
  assert.deepEqual(
    having('--tenant <name>'),
    commands.filter(({ name, options }) => fits(name, options)).map(({ name }) => name),
  )
})

test('every command that shows something has --json', () => {
  // The export is a file with a format of its own.
  assert.deepEqual(
    [...ONLY_LOOKING].filter((name) => name !== 'metadata export' && !having('--json').includes(name)),
    [],
  )
})

test('every command that asks a node has both --host and --tls-ca', () => {
  assert.deepEqual(having('--host <url>'), having('--tls-ca <file>'))
})
