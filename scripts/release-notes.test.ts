import assert from 'node:assert/strict'
import fs from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'
import { releaseNotes } from './release-notes.mjs'
import { root } from './setup/paths.mjs'

const files = {
  version: '0.2.0',
  chart: 'name: anvil\nversion: 0.2.0\nappVersion: 0.2.0\n',
  changelog: '# Changelog\n\n## 0.2.0 (2027-01-15)\n\n- New.\n\n## 0.1.0 (2026-12-30)\n\n- Old.\n',
}

test('the notes are the section of the version', () => {
  assert.equal(releaseNotes({ ...files, tag: 'v0.2.0' }), '- New.\n')
})

test('a release fails if the versions differ, or if the version has no notes or no date', () => {
  assert.throws(() => releaseNotes({ ...files, tag: 'v0.2.1' }), /the tag is v0\.2\.1/)
  assert.throws(
    () => releaseNotes({ ...files, chart: files.chart.replace('appVersion: 0.2.0', 'appVersion: 0.1.0') }),
    /appVersion 0\.1\.0/,
  )
  assert.throws(() => releaseNotes({ ...files, changelog: files.changelog.replace('0.2.0', '0.3.0') }), /no section/)
  const unreleased = { ...files, changelog: files.changelog.replace('2027-01-15', 'unreleased') }
  assert.equal(releaseNotes(unreleased), '- New.\n')
  assert.throws(() => releaseNotes({ ...unreleased, tag: 'v0.2.0' }), /no date/)
})

test('the version numbers of this checkout agree', () => {
  const read = (file: string): string => fs.readFileSync(path.join(root, file), 'utf8')
  const { version } = JSON.parse(read('package.json')) as { version: string }
  assert.ok(
    releaseNotes({ version, chart: read('charts/anvil/Chart.yaml'), changelog: read('CHANGELOG.md') }).length > 0,
  )
})
