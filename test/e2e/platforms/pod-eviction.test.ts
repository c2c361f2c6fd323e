/** The hook that Kubernetes runs before it stops a pod of the chart, beside real nodes. */
// @set extra
// @covers charts src/main/health/may-stop.ts src/main/cli/cluster/may-stop.ts
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3'
import { bytes } from '../../support/bytes.ts'
import { lacksHelm, render, statefulSet } from '../../support/chart.ts'
import { TestCluster } from '../../support/cluster.ts'
import type { NodeProcess } from '../../support/node-process.ts'
import { play } from '../../support/play.ts'
import { untilCheck } from '../../support/verdict.ts'

const missing = lacksHelm()
const skip = missing === null ? false : `this machine lacks ${missing}`
const podOf = (replicas: number) => statefulSet(render('--set', `replicas=${replicas}`)).template.spec

test('a pod that is evicted waits until the cluster can spare it', { skip }, async (t) => {
  const { containers, terminationGracePeriodSeconds } = podOf(3)
  const script = containers[0].lifecycle.preStop.exec!.command[2]!
  assert.ok(terminationGracePeriodSeconds > Number(/--wait (\d+)s/.exec(script)![1]))
  const preStop = (node: NodeProcess) =>
    play([{ page: 'hook', line: 1, text: `set +e +o pipefail; ${script.replace('sleep 5', 'true')}` }], {
      node,
    })

  const cluster = await TestCluster.started({ nodes: 3, drives: 1 })
  t.after(() => cluster.dispose())
  const [first, , third] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess]
  await first.s3().send(new CreateBucketCommand({ Bucket: 'kept' }))
  await first.s3().send(new PutObjectCommand({ Bucket: 'kept', Key: 'one', Body: bytes(500_000) }))
  await third.stop()
  await preStop(third)
  await untilCheck(first, 'node-down')
  const waiting = preStop(first)
  assert.equal(await Promise.race([waiting, sleep(5000, 'it waits')]), 'it waits')
  await third.start()
  assert.match(await waiting, /may be stopped/)

  await cluster.postgres.kill9()
  await untilCheck(first, 'database-away')
  assert.equal(await preStop(first), '', 'without a database, waiting cannot help')
})

test('two pods can never spare one, so they do not wait', { skip }, () => {
  assert.equal(podOf(2).containers[0].lifecycle.preStop.exec, undefined)
  assert.equal(podOf(2).terminationGracePeriodSeconds, 60)
})
