import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { DriveId, NodeId } from '../../../shared/ids.ts'
import {
  chooseMembers,
  leastQuorum,
  mirrorSize,
  parseSetting,
  quorumAcrossZones,
  receiverName,
  settingText,
  stopsServer,
} from './quorum.ts'

const nodes = (count: number) => Array.from({ length: count }, (_, i) => `n${i}` as NodeId)
const subsets = (all: NodeId[]) =>
  Array.from({ length: 2 ** all.length }, (_, bits) => all.filter((_one, i) => (bits >> i) & 1))

test('hosts that stop a server are in every set that can confirm a commit', () => {
  for (let count = 1; count <= 7; count++) {
    const members = nodes(count)
    const confirming = subsets(members).filter((some) => some.length >= leastQuorum(count, false))
    for (const locked of subsets(members))
      assert.equal(
        stopsServer(new Set(locked), members),
        confirming.every((some) => some.some((one) => locked.includes(one))),
        `${locked.length} of ${count}`,
      )
  }
})

test('a restarted server cannot commit with the half that a restore has missed', () => {
  assert.deepEqual(
    [2, 3, 4, 5].map((count) => leastQuorum(count, true)),
    [2, 2, 3, 3],
  )
})

test('a commit is on one host more than the shards may lose', () => {
  const size = (hosts: number, drivesEach: number, k: number, m: number, copies: number | null = null) => {
    const drives = nodes(hosts).flatMap((nodeId) =>
      Array.from({ length: drivesEach }, (_, i) => ({
        driveId: `${nodeId}-${i}` as DriveId,
        nodeId,
        zone: '',
        totalBytes: 1,
      })),
    )
    return Object.values(mirrorSize(drives, { k, m, keeps: 'node' } as never, copies))
  }
  assert.deepEqual(size(2, 1, 1, 1), [2, 3, 1])
  assert.deepEqual(size(4, 1, 2, 2), [3, 4, 1])
  assert.deepEqual(size(100, 4, 4, 2), [3, 4, 1])
  assert.deepEqual(size(2, 3, 3, 3), [2, 3, 2], 'any three drives may fail')
  assert.deepEqual(size(4, 1, 2, 2, 0), [0, 0, 1])
})

test('receivers come from all zones, and a commit is in two of them', () => {
  const candidates = nodes(6).map((nodeId, i) => ({ nodeId, zone: i < 4 ? 'a' : 'b' }))
  const chosen = chooseMembers(candidates, 4)
  assert.deepEqual(
    chosen.map(({ nodeId }) => nodeId),
    ['n0', 'n4', 'n1', 'n5'],
  )
  assert.equal(quorumAcrossZones(chosen), 3)
  assert.equal(quorumAcrossZones(candidates.slice(0, 4)), 0)
})

test('only a setting that the mirror has written counts as its own', () => {
  const own = {
    quorum: 2,
    names: nodes(3)
      .map((one) => receiverName(one, 'n0' as NodeId))
      .toSorted(),
  }
  assert.deepEqual(parseSetting(settingText(own)), own)
  for (const text of [
    '*',
    'standby',
    'ANY 1 (a, b)',
    'FIRST 1 (anvil)',
    `ANY 1 (${own.names[1]}, other)`,
    'ANY 1 (anvil_postgres_2)',
  ])
    assert.equal(parseSetting(text), null, text)
})
