/** Volumes as container platforms provide them. */
// @set safety
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { writePrivateFile } from '../../../src/main/secrets/private-file.ts'
import { GIB, MIB } from '../../../src/shared/limits.ts'
import { bytes } from '../../support/bytes.ts'
import { defaultNode, imitate, needsRoot, refusesToStart, returns, send, stores } from '../../support/host-limits.ts'
import type { NodeProcess } from '../../support/node-process.ts'
import { until } from '../../support/until.ts'
import { fill } from '../../support/full-disk.ts'
import { clusterStatus, JoinedCluster } from '../../support/joined-cluster.ts'
import { untilCheck } from '../../support/verdict.ts'

const body = bytes(5 * MIB)
const mounts = needsRoot('mount small drives')

test("after Kubernetes' fsGroup has opened the volume to a group, the node makes its files private again", async (t) => {
  const node = await defaultNode(t, { drives: 2 })
  await node.start()
  await stores(node, 'kept', body)
  const isPrivate = (name: string): boolean => (statSync(join(node.stateDir, name)).mode & 0o077) === 0
  const own = [...readdirSync(node.stateDir).filter(isPrivate), 'postgres/data', 'postgres/run']
  assert.ok(own.includes('secrets.json') && own.includes('admin.sock'))
  await node.stop()
  writeFileSync(join(node.stateDir, 'notes-of-the-operator'), '')
  const volumes = [node.stateDir, ...node.drives]
  if (process.getuid!() === 0) execFileSync('chgrp', ['-R', '2000', ...volumes])
  execFileSync('chmod', ['-R', 'ug+rwX', ...volumes])
  execFileSync('find', [...volumes, '-type', 'd', '-exec', 'chmod', 'g+s', '{}', '+'])

  await node.start()
  await returns(node, 'kept', body)
  await stores(node, 'new', body)
  assert.deepEqual(
    [...own, 'postgres/data/global/pg_control'].filter((name) => !isPrivate(name)),
    [],
  )
  assert.ok(!isPrivate('notes-of-the-operator'))
})

test('on virtiofs, blocks count in their own size, and drives need neither O_DIRECT nor fallocate', async (t) => {
  const node = await defaultNode(t)
  imitate(node, 'VIRTIOFS', 'PLAIN_WRITES')
  await node.start()
  await stores(node, 'kept', body)
  await returns(node, 'kept', body)
  assert.match(node.log(), /refuses direct writes/)
  assert.deepEqual(await node.sql('SELECT total_bytes::float8 FROM drives'), [{ total_bytes: 100 * GIB }])
})

test('a node that has filled its only volume starts again, reads and deletes', mounts, async (t) => {
  const node = await onVolume(t, 'size=1g')
  await node.start()
  let count = 0
  while ((await send(node, 'PUT', `${count}`, body)).status === 200) count++
  await until('the volume is full', async () => (await send(node, 'PUT', 'more', body)).status === 507)
  // Small objects are stored in the database, and must not take its last space either.
  const small = bytes(4000)
  await Promise.all(
    Array.from({ length: 16 }, async (_, client) => {
      let status = 200
      for (let i = 0; status === 200; i++) status = (await send(node, 'PUT', `small-${client}-${i}`, small)).status
      assert.equal(status, 507)
    }),
  )
  await node.stop()

  await node.start()
  await returns(node, '0', body)
  // Write more WAL than the volume has room for. Postgres must reuse its files.
  for (let i = 0; i < 12; i++) {
    await node.sql("SELECT pg_logical_emit_message(false, 'test', ''), pg_switch_wal()")
    await until('Postgres has caught up with its checkpoints', async () => {
      const [row] = await node.sql<{ done: boolean }>(
        `SELECT pg_current_wal_lsn() - redo_lsn < pg_size_bytes(current_setting('max_wal_size')) AS done
         FROM pg_control_checkpoint()`,
      )
      return row!.done
    })
  }
  for (let i = 0; i < count; i++) assert.equal((await send(node, 'DELETE', `${i}`)).status, 204)

  await node.stop()
  assert.throws(() => writeFileSync(join(node.stateDir, 'of-another-program'), Buffer.alloc(GIB)), { code: 'ENOSPC' })
  await refusesToStart(node, /disk is full|no space left/i)
})

test('a full state disk beside empty drives is critical, and fails the probe for writes', mounts, async (t) => {
  const node = await onVolume(t, 'size=400m')
  node.env['ANVIL_DATA_DIRS'] = node.drives.join()
  await node.start()
  await stores(node, 'kept', body)
  const filler = fill(node.stateDir, 35 * MIB)
  const probe = async () => (await fetch(`${node.endpoint}/minio/health/cluster`)).status
  await until('uploads are refused', async () => (await send(node, 'PUT', 'more', bytes(10))).status === 507)
  await until('the probe fails', async () => (await probe()) === 503)
  assert.match((await node.anvil('cluster', 'status')).stdout, /critical[^]*disk of the metadata database/i)
  rmSync(filler)
  await until('the probe passes', async () => (await probe()) === 200)
})

test('a state file that finds no room is named, and leaves nothing behind', mounts, async (t) => {
  const { stateDir } = await onVolume(t, 'size=1m')
  fill(stateDir, 0)
  assert.throws(() => writePrivateFile(join(stateDir, 'state'), 'text'), /cannot write \S+state: its disk is full/)
  assert.deepEqual(readdirSync(stateDir), ['of-another-program'])
})

test('blocks that ext4 reserves count neither as used nor as free', mounts, async (t) => {
  const node: NodeProcess = await defaultNode(t, {}, () => execFileSync('umount', ['-l', join(node.dir, 'disk')]))
  const [image, disk] = [join(node.dir, 'image'), join(node.dir, 'disk')]
  mkdirSync(disk)
  execFileSync('mkfs.ext4', ['-q', '-m', '50', image, '4G'])
  execFileSync('mount', ['-o', 'loop', image, disk])
  node.env['ANVIL_DATA_DIRS'] = join(disk, 'drive')
  await node.start()
  await stores(node, 'kept', body)
  const df = () => execFileSync('df', ['-B1', '--output=used,avail', disk], { encoding: 'utf8' }).match(/\d+/g)!
  await until('the status has the figures of df', async () => {
    const { totalBytes, freeBytes } = (await clusterStatus(node)).nodes[0]!.drives[0]!
    const [used, free] = df().map(Number)
    return Math.abs(totalBytes - freeBytes - used!) < 32 * MIB && Math.abs(freeBytes - free!) < 32 * MIB
  })
})

test('a handover takes the database off a full disk, and names the host that has no room', mounts, async (t) => {
  const cluster = await JoinedCluster.started({ env: { ANVIL_STANDBYS: '0' } }, { ANVIL_HOST_NAME: 'first' })
  const first = cluster.nodes[0]!
  const second = await cluster.prepare({ ANVIL_JOIN: (await cluster.invite()).token, ANVIL_HOST_NAME: 'second' })
  mkdirSync(second.stateDir)
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'mode=755,size=1g', 'anvil-test', second.stateDir])
  t.after(async () => {
    for (const node of cluster.running) await node.kill()
    execFileSync('umount', ['-l', second.stateDir])
    await cluster.dispose()
  })
  await second.start()
  await cluster.untilProtected(1)
  const handOver = (to: string) => first.anvil('admin', 'metadata', 'hand-over', '--to', to)
  const filler = fill(second.stateDir, 35 * MIB)
  assert.match((await handOver('second')).stderr, /node second.* cannot take the database: .*more free space/)
  rmSync(filler)
  assert.match((await handOver('second')).stdout, /node second.* runs the database now/)
  fill(second.stateDir, 35 * MIB)
  await untilCheck(first, 'metadata-full', /on node second/)
  const back = await handOver('first')
  assert.equal(back.code, 0, back.stderr)
  await until('uploads work again', () => cluster.write(second).then(() => true))
})

test('a first start says that the volume is too small, has too few inodes, or is read-only', mounts, async (t) => {
  await refusesToStart(await onVolume(t, 'size=100m'), /needs at least 256 MiB/)
  await refusesToStart(await onVolume(t, 'size=1g,nr_inodes=500'), /free inodes/)
  await refusesToStart(await onVolume(t, 'size=1g,ro'), /read-only file system/)
})

/** A node whose state and drive share one file system. */
async function onVolume(t: TestContext, options: string): Promise<NodeProcess> {
  const node: NodeProcess = await defaultNode(t, {}, () => execFileSync('umount', ['-l', node.stateDir]))
  delete node.env['ANVIL_DATA_DIRS']
  mkdirSync(node.stateDir)
  execFileSync('mount', ['-t', 'tmpfs', '-o', `mode=755,${options}`, 'anvil-test', node.stateDir])
  return node
}
