/** The style that a machine can check. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { test } from 'node:test'
import { generateGrpcTypes } from '../../scripts/generate-grpc-types.mjs'
import { testPatterns } from '../support/runner/stages.ts'
import { files, handWritten, root } from './sources.ts'
import { UNCHECKED_SCRIPTS } from './unchecked-scripts.ts'

const MAX_LINES = 500
const MAX_FILES = 30
const code = handWritten(
  ['src', 'scripts', 'test', 'bench', 'bin', 'native', 'migrations', 'proto', 'docker', '.ci'],
  ['.ts', '.tsx', '.css', '.mjs', '.cjs', '.rs', '.sql', '.proto', '.c', '.py', '.sh', ''],
)
const here = 'test/tidy/'

test('files have names that say what they hold', () => {
  const vague = /(^|\/|[-_.])(utils?|helpers?|misc|common|stuff)([-_.]|$|\/)/
  assert.deepEqual(
    code.map(({ file }) => file).filter((file) => vague.test(file)),
    [],
  )
})

test('nothing is left to do later', () => {
  assert.deepEqual(places(/\b(TODO|FIXME|XXX|HACK)\b/), [])
})

test('files hold one idea', () => {
  // The build writes the types of the whole addon into one file.
  const written = code.filter(({ file }) => file !== 'native/addon/index.d.ts')
  const long = written.filter(({ text }) => text.split('\n').length - 1 > MAX_LINES)
  assert.deepEqual(
    long.map(({ file }) => file),
    [],
  )
})

test('a folder can be taken in at a glance', () => {
  const sources = code.filter(({ file }) => /^(src|native)\/.*\.(tsx?|rs)$/.test(file) && !file.endsWith('.test.ts'))
  const crowded = [...Map.groupBy(sources, ({ file }) => path.dirname(file))].filter(
    ([, inside]) => inside.length > MAX_FILES,
  )
  assert.deepEqual(
    crowded.map(([folder]) => folder),
    [],
  )
})

test('no error is dropped without a word why, in its line or in the line above', () => {
  const dropped = /catch\s*(\([^)]*\))?\s*\{\s*\}\s*$|\.catch\(\(\) => (\{\s*\}|undefined|null)\)[^/]*$/
  const isExplained = (place: string): boolean => {
    const [file, line] = place.split(':')
    return /^\s*\/\/ /.test(code.find((one) => one.file === file)!.text.split('\n')[Number(line) - 2] ?? '')
  }
  assert.deepEqual(
    places(dropped, ['.ts', '.tsx', '.mjs']).filter((place) => !isExplained(place)),
    [],
  )
})

test('dates are read by src/shared/dates.ts, and `new Date` gets only milliseconds', () => {
  // It reads policies that earlier versions have stored.
  const exempt = ['src/main/access/policy-dates.ts']
  const isMs = /^$|^\d+$|(\bms|Ms|_MS)\b|\bnow\(\)|^(Number|Date\.UTC)\(| \* | as number$/
  const wrong = places(/\bDate\.parse\b(?!`)|\bnew Date\(/, ['.ts', '.tsx'])
    .filter((place) => place.startsWith('src/') && !/^\S+\.test\.ts:/.test(place))
    .filter((place) => !exempt.some((file) => place.startsWith(`${file}:`)))
    .filter((place) => {
      const given = [...place.matchAll(/\bnew Date\(((?:[^()]|\([^()]*\))*)/g)].map(([, argument]) => argument!)
      return place.includes('Date.parse') || !given.every((argument) => isMs.test(argument))
    })
  assert.deepEqual(wrong, [], 'parse a text with src/shared/dates.ts; end the name of a number with Ms')
})

test('no test is left focused', () => {
  assert.deepEqual(places(/\b(test|it|describe)\.only\(|\bonly: true\b/, ['.ts']), [])
})

test('every test file belongs to a stage of npm test', () => {
  const forgotten = files(['src', 'test', 'scripts', 'bench'])
    .filter((file) => /\.test\.\w+$/.test(file))
    .filter((file) => !testPatterns.some((pattern) => path.matchesGlob(file, pattern)))
  assert.deepEqual(forgotten, [])
})

test('source in .mjs files asks for the type checker', () => {
  const unchecked = handWritten(['.'], ['.mjs'])
    .filter(({ file }) => !file.startsWith('test/') && !UNCHECKED_SCRIPTS.includes(file))
    .filter(({ text }) => !/^(#!.*\n)?\/\/ @ts-check\n/.test(text))
  assert.deepEqual(
    unchecked.map(({ file }) => file),
    [],
    'begin the file with // @ts-check',
  )
})

test('the list of unchecked scripts names only files that exist', () => {
  assert.deepEqual(files([...UNCHECKED_SCRIPTS]).toSorted(), UNCHECKED_SCRIPTS.toSorted())
})

test('nothing names a folder of one machine', () => {
  assert.deepEqual(places(/(['"`(\s=])\/(home|root|Users|work)\/\w/), [])
})

test(
  'generated files are as their generator makes them',
  { skip: process.env['CI'] !== 'true' && 'only where nothing is being edited (CI=true)' },
  () => {
    // The setup has just built the addon, which writes its types.
    const generated = ['native/addon/index.d.ts']
    const changed = execFileSync('git', ['-c', 'safe.directory=*', 'diff', '--name-only', '--', ...generated], {
      cwd: root,
      encoding: 'utf8',
    })
    assert.equal(changed, '')
  },
)

test('the types of gRPC messages are as proto/ makes them', () => {
  const fresh = mkdtempSync(path.join(tmpdir(), 'anvil-grpc-types-'))
  try {
    generateGrpcTypes(fresh)
    assert.equal(
      execFileSync('diff', ['-r', fresh, path.join(root, 'src/main/grpc/generated')], { encoding: 'utf8' }),
      '',
    )
  } finally {
    rmSync(fresh, { recursive: true })
  }
})

function places(pattern: RegExp, extensions?: string[]): string[] {
  return code
    .filter(
      ({ file }) => !file.startsWith(here) && (extensions === undefined || extensions.includes(path.extname(file))),
    )
    .flatMap(({ file, text }) =>
      text.split('\n').flatMap((line, i) => (pattern.test(line) ? [`${file}:${i + 1}: ${line.trim()}`] : [])),
    )
}
