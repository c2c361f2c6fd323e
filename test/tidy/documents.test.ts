/** The pages of this repository: generated ones are as their generator makes them, and links lead somewhere. */
import assert from 'node:assert/strict'
import fs from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'
import { apiText } from '../../scripts/generate-api.ts'
import { REFERENCE } from '../../scripts/generate-reference.ts'
import { files, handWritten, root } from './sources.ts'

for (const [name, page] of Object.entries(REFERENCE)) {
  test(`docs/reference/${name} is up to date, and explains everything in it (npm run generate:reference)`, async () => {
    const text = await page()
    assert.equal(fs.readFileSync(path.join(root, 'docs/reference', name), 'utf8'), text)
    assert.doesNotMatch(text, /\| +\|$/m, 'a line without an explanation')
  })
}

test('docs/reference/openapi.json is up to date (npm run generate:api)', () => {
  assert.equal(fs.readFileSync(path.join(root, 'docs/reference/openapi.json'), 'utf8'), apiText())
})

test('every page is in an index', () => {
  const linked = ['docs', 'docs/internals'].flatMap((folder) =>
    [...fs.readFileSync(path.join(root, folder, 'README.md'), 'utf8').matchAll(/\]\(([^)#]+)/g)].map(([, target]) =>
      path.join(folder, target!),
    ),
  )
  assert.deepEqual(
    files(['docs']).filter((file) => file.endsWith('.md') && file !== 'docs/README.md' && !linked.includes(file)),
    [],
  )
})

test('links between pages lead to a file, and to a heading in it', () => {
  const broken = handWritten(['.'], ['.md']).flatMap(({ file, text }) =>
    [...text.matchAll(/\]\((?!https?:|mailto:)([^)\s#]*)(?:#([^)\s]+))?\)/g)]
      .filter(
        ([, target, heading]) =>
          !leadsSomewhere(target === '' ? file : path.join(path.dirname(file), target!), heading),
      )
      .map(([link]) => `${file}: ${link.slice(1)}`),
  )
  assert.deepEqual(broken, [])
})

test('source files that the pages name are there', () => {
  const known = files(['.'])
  const gone = handWritten(['docs', 'README.md', 'SECURITY.md'], ['.md']).flatMap(({ file, text }) =>
    [...text.matchAll(/`([\w.-]+\/[\w./-]+\.(?:ts|rs|sql|proto|mjs))`/g)]
      .filter(([, name]) => !known.some((one) => one === name || one.endsWith(`/${name}`)))
      .map(([name]) => `${file}: ${name}`),
  )
  assert.deepEqual(gone, [])
})

function leadsSomewhere(file: string, heading?: string): boolean {
  const there = path.join(root, file)
  if (!fs.existsSync(there)) return false
  return (
    heading === undefined ||
    [...fs.readFileSync(there, 'utf8').matchAll(/^#+ (.+)$/gm)].some(([, title]) => anchorOf(title!) === heading)
  )
}

/** As GitHub names the anchor of a heading. */
const anchorOf = (title: string): string =>
  title
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\s_-]/gu, '')
    .replaceAll(' ', '-')
