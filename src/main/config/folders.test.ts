import assert from 'node:assert/strict'
import { test } from 'node:test'
import { dataDirs, type FolderFacts, stateDir } from './folders.ts'

const factsWith = (...used: string[]): FolderFacts => ({
  workingDir: '/srv',
  homeDir: '/ann',
  hasContent: (path) => used.includes(path),
  hadDrive: () => false,
})

function folders(text: string, facts = factsWith()): string[] | string {
  const read = dataDirs(text, '/state', facts)
  return 'value' in read ? read.value : read.must
}

test('quotes, the home folder and ranges are expanded', () => {
  for (const [text, expected] of Object.entries({
    '~/c, ~/d': ['/ann/c', '/ann/d'],
    '"/a,/b"': ['/a', '/b'],
    '"/a", \'/b c\'': ['/a', '/b c'],
    '"/a,"': ['/a'],
    'd{1...3}': ['/srv/d1', '/srv/d2', '/srv/d3'],
    '/d{09..10}/x': ['/d09/x', '/d10/x'],
    '"none"': [],
    '/sd{b...c}{1...2}': ['/sdb1', '/sdb2', '/sdc1', '/sdc2'],
    "/ann's disk/a~": ["/ann's disk/a~"],
  }))
    assert.deepEqual(folders(text), expected, text)
})

test('what cannot be expanded is refused, and does not become the name of a folder', () => {
  for (const text of [
    '~bob/c',
    '$HOME/c',
    '${HOME}/c',
    '/d{a,b}',
    '/d{4...1}',
    '/d{1...}',
    '"/a',
    '/a,""',
    '/a /b',
    '/a;/b',
    '/a:/b',
    'http://host{1...4}/data',
  ])
    assert.match(String(folders(text)), /Anvil expands/, text)
  assert.match(String(folders('~/c', { ...factsWith(), homeDir: undefined })), /if HOME is set/)
  for (const text of ['/d{1...129}', '/d{0...999999999}'.repeat(20)]) assert.match(String(folders(text)), /^1 to 128/)
})

test('a folder that is in use keeps its name', () => {
  assert.deepEqual(folders('"/a,/b"', factsWith('/srv/"/a', '/b"')), ['/srv/"/a', '/b"'])
  assert.deepEqual(folders('$X,/e{1...2}', factsWith('/srv/$X')), ['/srv/$X', '/e1', '/e2'])
  assert.partialDeepStrictEqual(stateDir('~/state', factsWith('/srv/~/state')), { value: '/srv/~/state' })
  assert.deepEqual(stateDir('"~/state"', factsWith()), { value: '/ann/state' })
})
