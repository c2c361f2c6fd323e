/**
 * The console recognizes the warnings of a node by their texts. This test fails if a warning was reworded, and the
 * console was not.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { advise } from '../../src/console/pages/overview/advice.ts'
import { roomWarnings } from '../../src/main/maintenance/moves/room.ts'
import { type HealthInput, healthReport } from '../../src/main/node/health.ts'
import { chooseErasureCode } from '../../src/main/placement/erasure-code.ts'
import { lossWarnings } from '../../src/main/placement/loss-risk.ts'
import type { DriveId, PgId } from '../../src/shared/ids.ts'
import { fileSystemWarnings } from '../../src/shared/file-systems.ts'
import { lossRisk } from '../support/listed-groups.ts'

/**
 * The warnings of a node with one drive on each of these hosts.
 * @param members the drives of the only placement group with data
 */
function warnings(
  hosts: string[],
  { k = 1, m = 1, members = [] as string[], zone = '', refusesUnprotected = false } = {},
): string[] {
  const drives = hosts.map((nodeId, i) => ({ driveId: `d${i}`, nodeId, zone, totalBytes: 1e12 }))
  const groups = members.length === 0 ? [] : [{ k, m, members }]
  return lossWarnings({
    plan: chooseErasureCode(drives, 'auto'),
    placeable: drives,
    risk: lossRisk(groups, drives),
    nameOf: (id) => id,
    refusesUnprotected,
  })
}

test('the console has advice for each warning that needs it', () => {
  const full: HealthInput = {
    version: '1',
    draining: false,
    metadata: { state: 'ok', reason: '' },
    databasesAway: [],
    code: null,
    readable: true,
    absentMembers: [],
    lossWarnings: [],
    redundancy: { incomplete: 0, unreadable: 0 },
    drives: [
      {
        driveId: null,
        path: '/mnt/a',
        state: 'full',
        reason: 'no space left',
        drained: false,
        fileSystem: '',
        totalBytes: 1,
        freeBytes: 0,
      },
    ],
  }
  const cases: [warnings: string[], advice: RegExp][] = [
    [warnings(['a', 'a']), /second host/],
    [warnings(['a', 'b', 'c'], { zone: 'x' }), /another zone/],
    [warnings(['a']), /second drive/],
    [warnings(['a', 'b', 'c'], { members: ['gone', 'gone too'] }), /Reconnect/],
    [warnings([]), /Add drives/],
    [warnings(['a'], { refusesUnprotected: true }), /Add drives/],
    [warnings(['a', 'b', 'c'], { members: ['d0', 'gone'] }), /before the repair has ended/],
    [warnings(['a', 'b', 'c'], { m: 0, members: ['d0'] }), /ends by itself/],
    [roomWarnings(new Map([[1 as PgId, 'd0' as DriveId]])), /delete what is not needed/],
    [
      fileSystemWarnings([
        { path: '/a', fileSystem: '1' },
        { path: '/b', fileSystem: '1' },
      ]),
      /disk of its own/,
    ],
    [healthReport(full).warnings, /delete what is not needed/],
  ]
  for (const [[warning = ''], advice] of cases) assert.match(advise(warning), advice, warning)
})
