import assert from 'node:assert/strict'
import { tmpdir } from 'node:os'
import { test } from 'node:test'
import type { DriveId } from '../../shared/ids.ts'
import { mirrorDrives, type HostDrive } from './drives.ts'
import { hostsWithoutSsds } from './log/quorum.ts'

const drivesOf = (names: string): HostDrive[] =>
  names.split(' ').map((name) => ({
    path: tmpdir(),
    driveId: name as DriveId,
    state: 'online',
    drained: false,
    kind: name.startsWith('s') ? 'ssd' : 'hdd',
  }))
const holders = (names: string) => names.split(' ').map((driveId) => ({ driveId }))
const host = (names: string, prefersSsd = true) =>
  mirrorDrives(
    tmpdir(),
    () => drivesOf(names),
    () => prefersSsd,
  )

test('spinning disks give the log to SSDs, and are spares afterwards', () => {
  const drives = host('h1 h2 h3 h4 s1 s2 s3')
  assert.deepEqual(drives.candidates(0, holders('h1 h2 h3'), 3), ['s1', 's2', 's3', 'h4'])
  assert.deepEqual(drives.candidates(0, holders('s1 s2 s3'), 3), ['s1', 's2', 's3', 'h1', 'h2', 'h3', 'h4'])
  // An SSD has failed to write. Its replacement keeps the log.
  assert.ok(drives.candidates(0, holders('s1 s2 h1'), 3).includes('h1' as DriveId))
})

test('the log stays where it is with too few SSDs, or without a class that names a kind', () => {
  assert.equal(host('h1 h2 h3 s1 s2').candidates(0, holders('h1 h2 h3'), 3).length, 5)
  assert.deepEqual(host('h1 h2 s1 s2', false).candidates(0, holders('h1 h2'), 2), ['h1', 'h2', 's1', 's2'])
})

test('hosts without SSDs give way only if the others are enough for the mirror', () => {
  const drives = ['ssd', 'ssd', 'hdd', 'ssd', 'hdd'].map((kind, i) => ({
    driveId: `${i}`,
    nodeId: `host${i}`,
    zone: '',
    totalBytes: 1,
    kind: kind as 'ssd' | 'hdd',
  }))
  assert.deepEqual([...hostsWithoutSsds(drives, { quorum: 2, members: 3, drivesPerHost: 1 })], ['host2', 'host4'])
  assert.equal(hostsWithoutSsds(drives, { quorum: 3, members: 4, drivesPerHost: 1 }).size, 0)
  assert.equal(hostsWithoutSsds(drives, { quorum: 2, members: 3, drivesPerHost: 2 }).size, 0)
})
