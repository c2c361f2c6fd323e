import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Standby } from '../../metadata/contract.ts'
import { judgeFailover, requiredNames } from './failover-proof.ts'

test('a standby is required only if the setting needs all that it names', () => {
  const cases: [string, string[]][] = [
    ['', []],
    ['One', ['one']],
    ['"10.0.0.2"', ['10.0.0.2']],
    ['"a, ""b"" (c)"', ['a, "b" (c)']],
    ['2', ['2']],
    ['a, b', []],
    ['*', []],
    ['"*"', []],
    ['2 (a, *)', []],
    ['FIRST 1 (a, b)', []],
    ['ANY 1 (a,b)', []],
    ['any 1(a)', ['a']],
    ['2 (a,"b")', ['a', 'b']],
    [' ANY 2 ( a , b ) ', ['a', 'b']],
  ]
  for (const [setting, names] of cases) assert.deepEqual([...requiredNames(setting)], names, setting)
})

test('a follower rules out only the standby that it is known to be', () => {
  const standby = (name: string | null, slot: string | null = null): Standby => ({
    name,
    slot,
    follows: name !== null,
    isSynchronous: name === 'sync',
  })
  const kindOf = (others: Standby[], standbys: Standby[]): string =>
    judgeFailover({
      systemId: '1',
      timeline: 2,
      before: { synchronousNames: 'sync', commitsWait: true, standbys: [standby('sync'), ...others] },
      wasStandby: true,
      standbys,
      defaultNames: ['walreceiver'],
      awaited: [],
    }).kind
  assert.equal(kindOf([standby('a')], [standby('a')]), 'lossless')
  assert.equal(kindOf([standby(null, 'a')], [standby('a', 'a')]), 'lossless')
  assert.equal(kindOf([standby(null, 'a')], [standby(null, 'a')]), 'open', 'its slot is there, but it does not follow')
  assert.equal(kindOf([standby('a')], [standby('old primary')]), 'open')
  assert.equal(kindOf([standby('a'), standby('a')], [standby('a')]), 'open')
  assert.equal(kindOf([standby('walreceiver')], [standby('walreceiver')]), 'open')
  assert.equal(kindOf([standby('a')], [standby('a'), standby('sync')]), 'doubted')
})
