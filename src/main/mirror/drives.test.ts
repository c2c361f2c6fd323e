import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmdirSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { randomId, type DriveId } from '../../shared/ids.ts'
import { mirrorDrives, type HostDrive } from './drives.ts'

test('a new drive at a known path may be on another disk', (t) => {
  const stateDir = mkdtempSync(join(tmpdir(), 'anvil-mirror-drives-'))
  t.after(() => rmSync(stateDir, { recursive: true }))
  const path = join(stateDir, 'drive')
  const newDrive = (): HostDrive => ({ path, driveId: randomId<DriveId>(), state: 'online', drained: false })
  const drives = mirrorDrives(
    stateDir,
    () => [],
    () => false,
  )
  mkdirSync(path)
  assert.equal(drives.isOnStateDisk(newDrive()), true)
  rmdirSync(path)
  // Every host has this other file system.
  symlinkSync('/proc', path)
  assert.equal(drives.isOnStateDisk(newDrive()), false)
})
