import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fakeKeys, Net, recordOf } from '../../../../test/support/membership/gossip-net.ts'
import type { DriveId } from '../../../shared/ids.ts'
import { MAX_DRIVES_PER_NODE, MIB } from '../../../shared/limits.ts'
import type { MemberDrive, MemberRecord } from '../membership/contract.ts'
import { MAX_ADDRS, readSigned, signRecord, writeSigned } from './record-codec.ts'
import { Reader, Writer } from './wire.ts'

const drivesOf = (count: number): MemberDrive[] =>
  Array.from({ length: count }, (_, i) => ({
    driveId: String(i).padStart(32, '0') as DriveId,
    state: i % 3 === 0 ? 'drained' : 'online',
    totalBytes: 1_800_000 * 16 * MIB,
    freeBytes: (1_000_000 + i) * 16 * MIB,
    kind: i % 2 === 0 ? 'hdd' : 'ssd',
  }))

const large = (drives: number, addrs: number): MemberRecord => ({
  ...recordOf(0, { drives: drivesOf(drives), maxDrives: MAX_DRIVES_PER_NODE, incarnation: 1_800_000_000_000 }),
  nodeId: 'n'.repeat(52) as MemberRecord['nodeId'],
  processId: 'p'.repeat(36),
  addrs: Array.from({ length: addrs }, (_, i) => `/ip6/2001:db8:1111:2222:3333:4444:5555:${1000 + i}/udp/7443/quic-v1`),
  grpcAddr: 'http://storage-17.example.org:50051',
})

function onTheWire(record: MemberRecord): Uint8Array {
  const out = new Writer()
  writeSigned(out, signRecord(record, false, fakeKeys(0).sign))
  return out.end()
}

/** Reads a record with the fields and the limits of the earliest version. Returns its drives, and what it skips. */
function readAsEarliest(wire: Uint8Array): { driveIds: string[]; known: Uint8Array } {
  const body = new Reader(wire).bytes(4096)
  const input = new Reader(body)
  input.text(128)
  input.text(128)
  input.number(2 ** 48)
  input.byte()
  input.text(128)
  input.text(128)
  for (let left = input.number(16); left > 0; left--) input.text(512)
  input.text(512)
  input.text(128)
  input.number()
  const driveIds = Array.from({ length: input.number(64) }, () => Buffer.from(input.bytes(256)).toString('hex', 0, 16))
  return { driveIds, known: body.subarray(0, body.length - input.left) }
}

test('a record carries all drives, and the earliest version can read it', () => {
  for (const [drives, addrs, seen] of [
    [0, 1, 0],
    [64, MAX_ADDRS, 64],
    [65, MAX_ADDRS, 64],
    [128, 2, 64],
    [128, 8, 0],
  ] as const) {
    const record = large(drives, addrs)
    const wire = onTheWire(record)
    assert.deepEqual(readSigned(new Reader(wire)).record, record)
    assert.deepEqual(
      readAsEarliest(wire).driveIds,
      record.drives.slice(0, seen).map(({ driveId }) => driveId),
    )
  }
})

test('addresses give way to drives', () => {
  const record = large(MAX_DRIVES_PER_NODE, MAX_ADDRS)
  const { drives, addrs } = readSigned(new Reader(onTheWire(record))).record
  assert.deepEqual(drives, record.drives)
  assert.deepEqual(addrs, record.addrs.slice(0, 12))
})

test('the record of an earlier version does not say how many drives it sees', () => {
  const { maxDrives, ...record } = large(16, 1)
  const { known } = readAsEarliest(onTheWire({ ...record, maxDrives }))
  assert.deepEqual(readSigned(new Reader(new Writer().bytes(known).bytes(new Uint8Array(64)).end())).record, record)
})

test('records that are larger than a packet reach every member', () => {
  const net = new Net(1)
  for (let i = 0; i < 20; i++) net.add(i === 0 ? [] : ['addr-0'], { drives: drivesOf(MAX_DRIVES_PER_NODE) })
  net.run(10_000)
  for (const [i, node] of net.nodes.entries()) {
    assert.deepEqual(Object.values(net.states(node)), Array(20).fill('alive'))
    assert.deepEqual(net.problems(i), [])
  }
})
