import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { DriveId } from '../../shared/ids.ts'
import { recoveryKey, restoreRecoveryKit, storeRecoveryKit } from './recovery-kit.ts'

test('the recovery key brings the files back from any drive, also when the copy on another one is damaged', async (t) => {
  const [old, fresh] = ['old', 'fresh'].map((name) => mkdtempSync(join(tmpdir(), `anvil-kit-${name}-`))) as [
    string,
    string,
  ]
  t.after(() => [old, fresh].forEach((folder) => rmSync(folder, { recursive: true })))
  const marks = new Map<string, string>()
  const native = {
    driveMark: (driveId: string) => marks.get(driveId) ?? null,
    setDriveMark: async (driveId: string, _name: string, value: string) => void marks.set(driveId, value),
  }
  const drives = ['empty', 'cut', 'good'] as DriveId[]
  writeFileSync(join(old, 'secrets.json'), 'the secrets', { mode: 0o600 })
  await storeRecoveryKit(native, old, drives)
  marks.set('empty', '')
  marks.set('cut', marks.get('good')!.slice(0, 24))

  assert.equal(restoreRecoveryKit(native, fresh, drives, 'AAAA-BBBB'), false)
  const { key } = recoveryKey(old)
  assert.equal(restoreRecoveryKit(native, fresh, drives, ` ${key.toLowerCase().replaceAll('-', ' ')}`), true)
  assert.equal(readFileSync(join(fresh, 'secrets.json'), 'utf8'), 'the secrets')
})
