/** Failovers work again when the metadata comes back from the operator's servers, on another log. */
// @set extra
// @covers src/main/mirror/failover src/main/mirror/place src/main/mirror/restore
import { test } from 'node:test'
import { JoinedCluster } from '../../support/joined-cluster.ts'
import { startComposePostgres } from '../../support/servers/compose-postgres.ts'
import { until } from '../../support/until.ts'

test('a failover, a move, a restore and another failover follow each other', async (t) => {
  const cluster = await JoinedCluster.started()
  t.after(() => cluster.dispose())
  const [global, regional] = await Promise.all([
    startComposePostgres('anvil_global', {}),
    startComposePostgres('anvil_regional', {}),
  ])
  t.after(() => Promise.all([global.stop(), regional.stop()]))
  const untilAllReady = () => Promise.all(cluster.nodes.map((one) => one.untilReady()))
  await cluster.grow(2)
  const [node] = await cluster.failOver()
  await node.start()
  await cluster.untilProtected(1)

  Object.assign(node.env, { NEW_GLOBAL_DATABASE_URL: global.url, NEW_REGIONAL_DATABASE_URL: regional.url })
  await node.admin('metadata', 'move')
  await until('no node runs Postgres', () => cluster.nodes.every((one) => one.postmasters().length === 0), {
    timeoutMs: 120_000,
  })
  await untilAllReady()
  await cluster.untilProtected(1)
  await Promise.all([global.kill9(), regional.kill9()])
  await node.admin('metadata', 'restore')
  await untilAllReady()

  const [, taker] = await cluster.failOver()
  await cluster.verify(taker)
})
