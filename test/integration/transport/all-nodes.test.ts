/** A question to all nodes over real connections, beside nodes that cannot answer it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import pino from 'pino'
import { AllNodes } from '../../../src/main/node/inquiries/all-nodes.ts'
import type { NodeId } from '../../../src/shared/ids.ts'
import { openTransport, type TestTransport } from '../../support/membership/transports.ts'

test('a node of an older version, and one that only the database knows, are named', async (t) => {
  const all = [await openTransport(t), await openTransport(t), await openTransport(t)] as const
  const [asking, other, older] = all
  const offer = ({ transport }: TestTransport) =>
    new AllNodes({
      transport,
      members: () => all.map((one) => ({ nodeId: one.transport.nodeId, state: 'alive' })),
      names: () => ({ node: (nodeId) => (nodeId === 'away' ? 'b' : 'a') }),
      registered: () => Promise.resolve([{ nodeId: 'away' as NodeId }]),
      logger: pino({ level: 'silent' }),
    }).offer('double', 30_000, (number: number) => 2 * number)
  await offer(other)
  for (const { addr } of [other, older]) await asking.transport.connect(addr)
  const { answered, silent } = await (await offer(asking))(21)
  assert.deepEqual(
    answered.map(({ host, output }) => [host, output]),
    [
      ['a', 42],
      ['a', 42],
    ],
  )
  assert.deepEqual(silent, [
    { nodeId: older.transport.nodeId, host: 'a', problem: 'it runs an older version, or is still starting' },
    { nodeId: 'away', host: 'b', problem: 'it is down, or cut off' },
  ])
})
