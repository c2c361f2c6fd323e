/**
 * buf checks the style of proto/, and that no change breaks a released program. test/releases/protos has an image of
 * each released state of proto/, so that the test needs no history of git. Never change or delete an image.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import { after, describe, it } from 'node:test'
import { root } from './sources.ts'

const BUF = '.cache/buf/bin/buf'
const RELEASED = 'test/releases/protos'
const images = fs
  .readdirSync(path.join(root, RELEASED))
  .sort()
  .map((name) => `${RELEASED}/${name}`)
const skip = !fs.existsSync(path.join(root, BUF)) && 'buf is not installed: npm run test:install'

describe('buf', { skip }, () => {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'anvil-buf-'))
  after(() => fs.rmSync(folder, { recursive: true }))

  /** Returns what buf objects to, or '' if it has no objection. */
  function objections(...args: string[]): string {
    const options = { cwd: root, env: { HOME: folder }, encoding: 'utf8' } as const
    const { status, stdout, stderr } = spawnSync(path.join(root, BUF), args, options)
    return status === 0 ? stdout + stderr : `exit code ${status}: ${stdout}${stderr}`
  }
  const breaks = (input: string): string =>
    images.map((image) => objections('breaking', input, '--against', image)).join('')

  /** Returns a copy of proto/ with one change. */
  function changed(file: string, from: string, to: string): string {
    const copy = fs.mkdtempSync(path.join(folder, 'proto-'))
    fs.cpSync(path.join(root, 'proto'), copy, { recursive: true })
    const inCopy = path.join(copy, 'anvil/v1', file)
    fs.writeFileSync(inCopy, fs.readFileSync(inCopy, 'utf8').replace(from, to))
    return copy
  }

  it('finds no mistake of style in proto/', () => {
    assert.equal(objections('lint', 'proto'), '')
    assert.match(objections('lint', changed('object.proto', 'bool last', 'bool isLast')), /isLast.*lower_snake_case/)
  })

  it('finds no change that breaks a released program', () => {
    assert.equal(breaks('proto'), '')
  })

  it('finds such a change if there is one', () => {
    assert.match(breaks(changed('auth.proto', 'client_secret = 2', 'client_secret = 99')), /client_secret.*was deleted/)
    assert.match(breaks(changed('object.proto', 'int64 offset', 'string offset')), /offset.*changed type/)
    assert.match(breaks(changed('bucket.proto', 'rpc DeleteBucket', 'rpc Remove')), /DeleteBucket.*was deleted/)
  })

  it('has an image of all that proto/ offers, because what is on main is released', () => {
    const next = `${RELEASED}/${String(images.length + 1).padStart(3, '0')}.binpb`
    // Seen backwards, each addition is a deletion.
    const added = objections('breaking', images.at(-1)!, '--against', 'proto', '--config', 'proto/buf.yaml')
    assert.ok(
      added === '',
      `proto/ has something new. Run: ${BUF} build proto --exclude-source-info -o ${next}\n${added}`,
    )
  })
})
