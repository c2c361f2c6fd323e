import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../shared/ids.ts'
import { Keeper } from './keeper.ts'
import { Liveness } from './liveness.ts'
import { receiverName, settingText } from './quorum.ts'
import type { ServerState } from './roster.ts'

const members = ['a', 'b', 'c'] as NodeId[]
const names = members.map((nodeId) => receiverName(nodeId, members[0]!))

/** The quorums that a new keeper sets, if commits wait for two of three and so many receivers stream. */
function quorumsSet(streaming: number) {
  const state = {
    roster: { version: 1, members, previous: null, invited: [], wanted_quorum: 3, server_start: 'earlier' },
    setting: settingText({ quorum: 2, names }),
    serverStart: 'now',
    flushed: 1,
    streaming: Object.fromEntries(names.slice(0, streaming).map((name) => [name, 1])),
    slots: [],
  } as unknown as ServerState
  const liveness = new Liveness()
  liveness.see(state, 0, 1000)
  const keeper = new Keeper({ liveness, host: () => members[0]!, coversLease: () => true })
  const { actions } = keeper.step({ state, nowMs: 0, plan: null, own: state.roster, isHandingOver: false })
  return actions.flatMap((action) => (action.kind === 'set-standbys' ? action.setting.quorum : []))
}

test('after a failover, commits wait for the old host only once it receives the log', () => {
  assert.deepEqual(quorumsSet(2), [])
  assert.deepEqual(quorumsSet(3), [3])
})
