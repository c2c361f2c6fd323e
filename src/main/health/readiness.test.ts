import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Readiness } from './readiness.ts'

const troubled = { canServe: false, drives: 2 }

function afterReports(...rounds: Parameters<Readiness['seeReports']>[1][]): boolean {
  const readiness = new Readiness()
  readiness.note(false, 0)
  for (const others of rounds) readiness.seeReports(troubled, others)
  return readiness.givesWay
}

test('a node gives way to one that serves, or that reaches more drives', () => {
  for (const other of [
    { canServe: true, drives: 2, isRenewed: true },
    { canServe: false, drives: 3, isRenewed: true },
  ]) {
    assert.equal(afterReports([other]), false, 'the other one may not have noticed the fault yet')
    assert.equal(afterReports([other], [other]), true)
    assert.equal(afterReports([other], [other], [{ ...other, isRenewed: false }]), true)
    assert.equal(afterReports([other], [other], []), false, 'the other one is gone')
  }
})

test('it stays if the others share the fault, or have only left an old report', () => {
  const equal = { ...troubled, isRenewed: true }
  const dead = { canServe: true, drives: 4, isRenewed: false }
  assert.equal(afterReports([equal], [equal], [equal]), false)
  assert.equal(afterReports([{ ...dead, isRenewed: true }], [dead], [dead]), false)
})

test('without a database, it gives way to a peer that has reached it since, or if no peer answers', () => {
  const after = (...answers: (number | null)[]): boolean => {
    const readiness = new Readiness()
    readiness.note(false, 1000)
    for (const nowMs of [3000, 4000])
      readiness.seePeers(
        answers.map((answeredAgoMs) => ({ answeredAgoMs })),
        nowMs,
      )
    return readiness.givesWay
  }
  assert.deepEqual([after(null, 500), after(), after(null, null), after(4500)], [true, true, false, false])
})
