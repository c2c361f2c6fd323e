import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../shared/ids.ts'
import { chooseVoters, isMajority } from './voters.ts'

const nodes = (names: string) => names.split('') as NodeId[]
const voters = (names: string) => names.split('').map((name) => `${name}/1`)

test('there are three or five voters, and one that is away stays until another can take its place', () => {
  assert.deepEqual(chooseVoters(voters('c'), voters('abcd'), nodes('abcd')), voters('abc'))
  assert.deepEqual(chooseVoters(voters('abc'), voters('abcdef'), nodes('abcdef')), voters('abcde'))
  assert.deepEqual(chooseVoters(voters('abc'), voters('ab'), nodes('abc')), voters('abc'))
  assert.deepEqual(chooseVoters(voters('abc'), voters('abd'), nodes('abcd')), voters('abd'))
})

test('the voter of a removed node goes, and so does the former voter of a node that has a new one', () => {
  assert.deepEqual(chooseVoters(voters('abc'), voters('ab'), nodes('ab')), voters('ab'))
  assert.deepEqual(chooseVoters(voters('abc'), [...voters('ab'), 'c/2'], nodes('abc')), [...voters('ab'), 'c/2'])
})

test('while the voters change, a majority is one of both sets', () => {
  assert.ok(isMajority(voters('bc'), [voters('abc'), voters('bcd')]))
  assert.ok(!isMajority(voters('cd'), [voters('abc'), voters('bcd')]))
  assert.ok(!isMajority(voters('ab'), []))
})
