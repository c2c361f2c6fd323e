/** The commands and settings that the pages name. test/support/console/pages.ts says which tests run the commands. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Command } from 'commander'
import { settingsPage } from '../../scripts/reference/settings.ts'
import { allCommands } from '../../src/main/cli/program.ts'
import { loadConfig } from '../../src/main/config/load.ts'
import { platformFacts } from '../../src/main/config/platform.ts'
import { generateSecrets } from '../../src/main/secrets/generated.ts'
import { blocksOf, commandsOf, pages, settingsOf, UNRUN, unrunOf } from '../support/console/pages.ts'
import { handWritten } from './sources.ts'

const blocks = pages().flatMap(blocksOf)

test('a block with a command that no test can run has no other commands', () => {
  const mixed = blocks.filter(
    (block) => unrunOf(block).length > 0 && unrunOf(block).length < commandsOf(block.text).length,
  )
  assert.deepEqual(mixed, [])
})

test('the commands that no test can run are still in the pages', () => {
  const gone = UNRUN.flatMap(({ page, commands }) =>
    commands.filter(
      (start) => !blocksOf(page).some(({ text }) => commandsOf(text).some((command) => command.startsWith(start))),
    ),
  )
  assert.deepEqual(gone, [])
})

test('Anvil has the settings of the pages, and accepts their values', () => {
  const known = settingsPage()
  const wrong = blocks.flatMap((block) => {
    const settings = settingsOf(block)
    if (settings === null) return []
    const loaded = loadConfig(settings, platformFacts(), generateSecrets())
    const mistakes = 'mistakes' in loaded ? loaded.mistakes.filter(({ variable }) => variable in settings) : []
    return [...mistakes, ...Object.keys(settings).filter((name) => !known.includes(`| ${name} `))]
  })
  assert.deepEqual(wrong, [])
})

test('the commands of Anvil that the pages name exist, with their options', async () => {
  const anvil = await allCommands()
  const wrong = handWritten(['docs', 'README.md', 'SECURITY.md'], ['.md']).flatMap(({ file, text }) =>
    [...text.matchAll(/(?:`|^\$? ?|npx |-- |sudo |exec \S+ )anvil( [^`\n]*)/gm)].flatMap(([, words]) => {
      const mistake = mistakeIn(anvil, words!.replace(/ [#|>].*$/, '').match(/'[^']*'|"[^"]*"|\S+/g) ?? [])
      return mistake === null ? [] : [`${file}: anvil${words}: ${mistake}`]
    }),
  )
  assert.deepEqual(wrong, [])
})

const sources = handWritten(['src'], ['.ts', '.tsx']).filter(({ file }) => !/\.test\.ts$|\/examples\.ts$/.test(file))
const withoutComments = (text: string) => text.replaceAll(/\/\*\*.*?\*\/|^\s*\/\/[^\n]*/gms, '')
const wordsOf = (line: string) => line.replaceAll(/\$\{[^}]*\}/g, 'VALUE').match(/\S+/g) ?? []

test('the commands that messages name exist, with their options', async () => {
  const anvil = await allCommands()
  const wrong = sources.flatMap(({ file, text }) =>
    [...withoutComments(text).matchAll(/[`"]anvil( (?:admin|cluster|models|--)[^`"\\\n]*)\\?[`"]/g)].flatMap(
      ([, line]) => {
        const mistake = mistakeIn(anvil, wordsOf(line!))
        return mistake === null ? [] : [`${file}: anvil${line}: ${mistake}`]
      },
    ),
  )
  assert.deepEqual(wrong, [])
})

test('a suggested command gets its values through shared/text/command.ts, and lacks no argument', async () => {
  const anvil = await allCommands()
  const names = [...anvil.commands.map((one) => one.name()), '--join'].join('|')
  const withValue = new RegExp(
    `(command(?:Line)?\`)?\\b(anvil (?:${names})|mc admin|aws -)([-\\w:/. ]*\\$\\{[^\`]*)`,
    'g',
  )
  const found = sources.flatMap(({ file, text }) =>
    [...withoutComments(text).matchAll(withValue)].map(([, tag, start, rest]) => ({ file, tag, line: start! + rest! })),
  )
  // These two are no suggestions: the name of an entry in the audit log, and the input of a hash.
  const unquoted = found.filter(
    ({ tag, line }) => tag === undefined && !/^anvil (admin \$\{pathOf|token \$\{scope)/.test(line),
  )
  assert.deepEqual(unquoted, [])
  const built = found.filter(({ tag, line }) => tag !== undefined && line.startsWith('anvil'))
  assert.ok(built.length > 20)
  assert.deepEqual(
    built.filter(({ line }) => !isComplete(anvil, wordsOf(line).slice(1))),
    [],
  )
})

function isComplete(command: Command, words: readonly string[]): boolean {
  const next = command.commands.find((one) => one.name() === words[0])
  if (next !== undefined) return isComplete(next, words.slice(1))
  const takesValue = (word = '') => command.options.some(({ long, required }) => required && long === word)
  const given = words.filter((word, i) => !word.startsWith('--') && !takesValue(words[i - 1]))
  return (
    command.options.every(({ long, mandatory }) => !mandatory || words.includes(long!)) &&
    given.length >= command.registeredArguments.filter(({ required }) => required).length
  )
}

/** The first word that the command does not know. */
function mistakeIn(command: Command, [word, ...others]: readonly string[]): string | null {
  // A word such as COMMAND stands for any word.
  if (word === undefined || /^(…|[A-Z]+)$/.test(word)) return null
  if (word.startsWith('--') && word !== '--help') {
    const option = command.options.find(({ long }) => long === word)
    if (option === undefined) return word
    return mistakeIn(command, option.required ? others.slice(1) : others)
  }
  if (command.commands.length === 0 || word.startsWith('-')) return mistakeIn(command, others)
  const next = command.commands.find((one) => one.name() === word)
  return next === undefined ? word : mistakeIn(next, others)
}
