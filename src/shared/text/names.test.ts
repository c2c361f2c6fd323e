import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Names } from './names.ts'

const id = (end: string): string => `12D3Koo${end.padStart(45, 'W')}`
const [A, B, C, OLD, GONE] = ['aaaaaa', 'bbbbbb', 'cccccc', 'dddddd', 'eeeeee'].map(id) as [string, ...string[]]
const [DISK, FORMER] = ['1'.repeat(32), '2'.repeat(32)] as const
const names = new Names(
  [
    { nodeId: A, hostName: 'one' },
    { nodeId: GONE!, hostName: 'one', isRemoved: true },
    { nodeId: B!, hostName: 'twin' },
    { nodeId: C!, hostName: 'twin' },
    { nodeId: OLD!, hostName: '' },
  ],
  [
    { driveId: DISK, nodeId: A, path: '/mnt/a $&', state: 'active' },
    { driveId: FORMER, nodeId: A, path: '/mnt/a $&', state: 'lost' },
  ],
)

test('each name that is shown leads back to its node', () => {
  const ids = [A, B!, C!, OLD!, GONE!]
  const shown = ids.map((one) => names.node(one))
  assert.deepEqual(shown, ['one', 'twin#bbbbbb', 'twin#cccccc', OLD, 'one#eeeeee'])
  for (const given of [shown, ids])
    assert.deepEqual(
      given.map((name) => names.findNode(name)),
      ids,
    )
  assert.equal(names.findNode('ONE', true), GONE)
})

test('a name that is unknown or means two nodes is refused', () => {
  assert.throws(() => names.findNode('twin'), /name one of twin#bbbbbb, twin#cccccc/)
  for (const name of ['', 'two']) assert.throws(() => names.findNode(name), /there is no node/)
})

test('drives are found by host and path', () => {
  assert.equal(names.findDrive('one:/mnt/a $&/'), DISK)
  assert.equal(names.findDrive('one:/mnt/a $&', true), FORMER)
  assert.equal(names.findDrive('/mnt/odd:/path'), null)
  assert.throws(() => names.findDrive('one:/mnt/b'), /there is no drive/)
})

test('ids in messages become names', () => {
  assert.equal(
    names.inText(`drive ${DISK} (/mnt/a $&) of node ${A} follows ${FORMER}, not ${'3'.repeat(32)}`),
    `drive one:/mnt/a $& of node one follows one:/mnt/a $& (${FORMER}), not ${'3'.repeat(32)}`,
  )
})
