import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Readiness } from './readiness.ts'

const troubled = { canServe: false, drives: 2, databasesAway: 1 }

function afterReports(...rounds: Parameters<Readiness['seeReports']>[1][]): boolean {
  const readiness = new Readiness()
  readiness.note(false, 0)
  for (const others of rounds) readiness.seeReports(troubled, others)
  return readiness.givesWay
}

test('a node gives way to one that serves, or that reaches more databases or drives', () => {
  for (const other of [
    { canServe: true, drives: 2, databasesAway: 0, isRenewed: true },
    { canServe: false, drives: 3, databasesAway: 1, isRenewed: true },
    { canServe: false, drives: 1, databasesAway: 0, isRenewed: true },
  ]) {
    assert.equal(afterReports([other]), false, 'the other one may not have noticed the fault yet')
    assert.equal(afterReports([other], [other]), true)
    assert.equal(afterReports([other], [other], [{ ...other, isRenewed: false }]), true)
    assert.equal(afterReports([other], [other], []), false, 'the other one is gone')
  }
})

test('it stays if the others share the fault, or have only left an old report', () => {
  const equal = { ...troubled, isRenewed: true }
  const dead = { canServe: true, drives: 4, databasesAway: 0, isRenewed: false }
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

test('news of the database is passed on by nodes that have none, until it is old', () => {
  const [near, far] = [new Readiness(), new Readiness()]
  for (const one of [near, far]) one.note(false, 0)
  const round = (nowMs: number, answeredAgoMs: number | null): void => {
    near.seePeers([{ answeredAgoMs }, { answeredAgoMs: far.heardAgoMs(nowMs) }], nowMs)
    far.seePeers([{ answeredAgoMs: near.heardAgoMs(nowMs) }], nowMs)
  }
  for (const nowMs of [1000, 2000]) round(nowMs, 100)
  assert.deepEqual([near.givesWay, far.givesWay], [true, true])
  for (let nowMs = 3000; nowMs <= 12_000; nowMs += 1000) round(nowMs, null)
  assert.deepEqual([near.givesWay, far.givesWay], [false, false])
})
