import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { after, test } from 'node:test'
import { compareWithRelease } from './verify-uws.mjs'

const folder = mkdtempSync(path.join(tmpdir(), 'anvil-verify-'))
after(() => rmSync(folder, { recursive: true }))

const installed = path.join(folder, 'installed')
const released = path.join(folder, 'uWebSockets.js-1.2.3')
mkdirSync(installed)
for (const name of ['uws.js', 'uws_linux_x64_137.node', 'uws_linux_arm64_137.node', 'package.json'])
  writeFileSync(path.join(installed, name), `this is ${name}`)
cpSync(installed, released, { recursive: true })
writeFileSync(path.join(released, 'package.json'), 'names another publisher')

function compare(): { same: boolean; lines: string[] } {
  const archive = path.join(folder, 'release.tar.gz')
  execFileSync('tar', ['-czf', archive, '-C', folder, path.basename(released)])
  return compareWithRelease(installed, archive)
}

test('finds a library that differs from the released one, and one that was never released', () => {
  assert.equal(compare().same, true)
  writeFileSync(path.join(installed, 'uws_linux_x64_137.node'), 'this is something else')
  rmSync(path.join(released, 'uws_linux_arm64_137.node'))
  const { same, lines } = compare()
  assert.equal(same, false)
  const found = lines.map((line) => line.split(/ {2,}/)).map(([state, , file]) => `${state} ${file}`)
  assert.deepEqual(found, ['same uws.js', 'NOT THERE uws_linux_arm64_137.node', 'DIFFERENT uws_linux_x64_137.node'])
})
