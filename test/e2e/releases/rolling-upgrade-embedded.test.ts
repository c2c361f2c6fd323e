/**
 * Three nodes of the last release, which have joined by an invitation and use the embedded Postgres with its mirror, are
 * upgraded as docs/operate/upgrade.md says.
 */
// @set safety
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MIGRATIONS, schemaState } from '../../../src/main/postgres/migrate.ts'
import { EMBEDDED_DATABASES, embeddedClientConfig } from '../../../src/main/postgres/embedded/supervisor.ts'
import { clusterState } from '../../support/cluster.ts'
import { JoinedCluster } from '../../support/joined-cluster.ts'
import { lastRelease } from '../../support/upgrade/last-release.ts'
import { DRIVES, LONG_TEST, stepsOf, upgradeOf } from '../../support/upgrade/on-loopback.ts'
import { patiently, type UpgradeNode } from '../../support/upgrade/rolling-upgrade.ts'

const earlier = await lastRelease()

test('a cluster on the embedded Postgres is upgraded from the last release', LONG_TEST, async (t) => {
  const step = stepsOf(t)
  const cluster = await JoinedCluster.started({ drives: DRIVES, checkout: earlier })
  await using ends = new AsyncDisposableStack()
  ends.defer(() => cluster.dispose())
  await cluster.grow(2)
  await cluster.untilProtected(1)
  const founder = cluster.nodes[0]!
  assert.match((await clusterState(founder)).code!, /^[2-9]/, 'large objects have several data shards')
  const upgrade = upgradeOf(cluster.nodes, earlier)
  ends.defer(() => upgrade.stopClients())
  const [first, second, third] = upgrade.nodes as [UpgradeNode, UpgradeNode, UpgradeNode]

  await step('clients write and read through all nodes', () => upgrade.startClients())
  await step('a node that does not run the database is upgraded, and migrates it', async () => {
    await upgrade.upgrade(second)
    for (const set of ['global', 'regional'] as const) {
      const database = embeddedClientConfig(founder.stateDir, EMBEDDED_DATABASES[set])
      assert.deepEqual((await schemaState(database, MIGRATIONS[set])).pending, [])
    }
  })
  await step('`may-stop` asks for a handover before the host of the database stops', () =>
    patiently('it gives that reason', async () => {
      const { code, stdout } = await first.anvil('cluster', 'may-stop')
      assert.match(stdout, /it runs the database.*hand-over/)
      assert.equal(code, 1)
    }),
  )
  await step('if that old node restarts all the same, S3 pauses and goes on', async () => {
    await cluster.untilProtected(1)
    await upgrade.restartWithPause(first)
  })
  await step("old and new nodes serve each other's objects", () => upgrade.exchangeObjects())
  await step('the status of old and new nodes names those that are behind', async () => {
    for (const node of [second, third]) await upgrade.checkVersions(node)
  })
  await step('the old node hands the database over to the upgraded one', async () => {
    await cluster.untilProtected(1)
    await upgrade.handOver(second)
    assert.equal(founder.postmasterPid(), null)
  })
  await step('the former host of the database is upgraded', () => upgrade.upgrade(first))
  await step('the last node is upgraded', () => upgrade.upgrade(third))
  await step('the status shows one version, and the mirror can spare a host', async () => {
    await upgrade.checkVersions(first)
    await cluster.untilProtected(1)
  })
  await step('no request has failed, and everything that was acknowledged is there', async () => {
    await upgrade.finish()
    // These objects are from the time when the cluster was one host.
    await cluster.verify(founder)
  })
  await step('failovers are on now, so the last release does not start any more', async () => {
    const host = await cluster.untilMayFailOver()
    const node = cluster.nodes.find((one) => one !== host)!
    await node.stop()
    node.checkout = earlier
    node.launch()
    assert.equal((await node.exit).code, 1)
    assert.match(node.log(), /metadata-place\.json was written by a later version/)
  })
})
