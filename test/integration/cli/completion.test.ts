/** The completion of `anvil`, in the real shells. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { after, test } from 'node:test'
import { isInstalled } from '../../hosts/commands.ts'
import { Terminal, withoutTerminal } from '../../support/terminal.ts'
import { until } from '../../support/until.ts'

/** What a person types before the tab key, and the command that it becomes. */
const CASES = {
  'anvil sy': 'sync',
  'anvil admin app cr': 'admin app create',
  'anvil admin drain n': 'admin drain node',
  'anvil cp --dry': 'cp --dry-run',
  // The folder has only one file.
  'anvil cp ': 'cp photo.jpg',
}

const folder = mkdtempSync(join(tmpdir(), 'anvil-completion-'))
after(() => rmSync(folder, { recursive: true, force: true }))
const files = join(folder, 'files')
mkdirSync(files)
writeFileSync(join(files, 'photo.jpg'), '')
const env = {
  PATH: `${resolve(import.meta.dirname, '../../../bin')}:${process.env['PATH']}`,
  HOME: folder,
  ZDOTDIR: folder,
  LANG: 'C.UTF-8',
}

/** The shell has a function `anvil` that only prints its arguments. */
const SETUP = (shell: string): string =>
  `PS1='ready> '\nsource <(anvil completion ${shell})\nanvil() { echo "ran: $*."; }\n`

for (const [shell, command, file] of [
  ['bash', 'exec bash --noprofile --rcfile ../.bashrc -i', '.bashrc'],
  ['zsh', 'exec zsh -d -i', '.zshrc'],
] as const) {
  test(
    `${shell} completes commands, options and files`,
    { skip: withoutTerminal || (!isInstalled(shell) && `${shell} is not installed`) },
    async () => {
      writeFileSync(join(folder, file), SETUP(shell))
      const terminal = new Terminal(command, { cwd: files, env })
      const sees = (what: string, condition: () => boolean): Promise<boolean> =>
        until(what, condition, { timeoutMs: 60_000, detail: () => JSON.stringify(terminal.output) })
      try {
        for (const [typed, expected] of Object.entries(CASES)) {
          await sees('the prompt', () => terminal.output.lastIndexOf('ready> ') > terminal.output.lastIndexOf('ran: '))
          terminal.type(`${typed}\t\r`)
          await sees(`${typed} becomes ${expected}`, () => terminal.output.includes(`ran: ${expected}.`))
        }
        terminal.type('exit\r')
        assert.equal(await terminal.ended, 0)
      } finally {
        terminal.kill()
      }
    },
  )
}

test('fish completes commands, options and files', { skip: !isInstalled('fish') && 'fish is not installed' }, () => {
  const script = 'anvil completion fish | source; for line in $argv; complete -C $line; end'
  const { stdout, stderr } = spawnSync('fish', ['-c', script, ...Object.keys(CASES)], {
    cwd: files,
    env,
    encoding: 'utf8',
  })
  assert.equal(stderr, '')
  assert.deepEqual(
    stdout.trim().split('\n'),
    Object.values(CASES).map((command) => command.split(' ').at(-1)),
  )
})
