/**
 * How a change reaches the caches of other threads and nodes. Threads poll rarely, so they rely on the announcement of
 * the node that finds the change first. Here, directories poll only when a test says so.
 */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { setAppDisabled } from '../../../src/main/admin/apps.ts'
import type { DirectoryOptions } from '../../../src/main/directory/cached-directory.ts'
import type { Change } from '../../../src/main/directory/change-feed.ts'
import { until } from '../../support/until.ts'
import { directoryRig, proxyTo, type DirectoryRig } from './rig.ts'

/** How long a directory waits for a database that is away. It also limits each query and each new connection. */
const WAIT_MS = 1000

const cleanup: (() => unknown)[] = []
let rig: DirectoryRig
before(async () => {
  rig = await directoryRig({ after: (work) => cleanup.push(work) })
})
after(async () => {
  for (let work = cleanup.pop(); work; work = cleanup.pop()) await work()
})

async function open(options: Partial<DirectoryOptions> = {}) {
  const announced: Change[] = []
  const directory = await rig.open({
    onOwnChange: (change) => announced.push(change),
    pollPauseMs: () => 3_600_000,
    ...options,
  })
  /** Polls, and returns what was announced since the last call. */
  const poll = async () => (await directory.refresh(), announced.splice(0))
  return { directory, announced, poll }
}

const keysOf = (changes: Change[]) => changes.map(({ key }) => key)
const newKey = async (name: string) => (await rig.newApp(name)).accessKey
const disable = (key: string) => rig.admin((client) => setAppDisabled(client, key, true))
const changeMany = () =>
  rig.admin((client) => client.query(`SELECT record_change('app', 'many-' || i) FROM generate_series(1, 60) i`))

test('the node that finds a change announces it, unless another has done so', async () => {
  const key = await newKey('found')
  const [first, second] = [await open(), await open()]
  await disable(key)
  const changes = await first.poll()
  assert.deepEqual(keysOf(changes), [key])
  second.directory.invalidate(changes[0]!)
  assert.deepEqual(await second.poll(), [])
})

test('a late announcement of one change does not hide the next change of the same key', async () => {
  const [first, second] = [await open(), await open()]
  const key = await newKey('late')
  const [ofFirst, ofSecond] = [await first.poll(), await second.poll()]
  ofSecond.forEach(first.directory.invalidate)
  ofFirst.forEach(second.directory.invalidate)
  await rig.admin((client) => client.query(`SELECT record_change('app', $1)`, [key]))
  assert.deepEqual([keysOf(await first.poll()), keysOf(await second.poll())], [[key], [key]])
})

test('an announcement of an older version, which has no number, invalidates the entry and hides nothing', async () => {
  const key = await newKey('older')
  const { directory, poll } = await open()
  await directory.caller(key)
  await disable(key)
  directory.invalidate({ kind: 'app', key })
  assert.equal((await directory.caller(key))?.disabled, true)
  assert.deepEqual(keysOf(await poll()), [key])
})

test('many changes are announced as one, and those who hear it do not repeat it', async () => {
  const [first, second] = [await open(), await open()]
  await changeMany()
  const changes = await first.poll()
  assert.deepEqual(keysOf(changes), [''])
  second.directory.invalidate(changes[0]!)
  assert.deepEqual(await second.poll(), [])
})

test('a change just after many others is announced at the next turn of the node that has found it', async () => {
  const key = await newKey('straggler')
  const [first, second] = [await open(), await open()]
  await second.directory.caller(key)
  await changeMany()
  const [many] = await first.poll()
  await disable(key)
  second.directory.invalidate(many!)
  await until('the second has polled', async () => (await second.directory.caller(key))?.disabled)
  assert.deepEqual(second.announced, [], 'all nodes poll at this moment, and must not all announce')
  assert.deepEqual(keysOf(await second.poll()), [key])
})

test('a poll for many changes is repeated if the database was away', async (t) => {
  const key = await newKey('missed')
  const proxy = await proxyTo(t, rig.database)
  const [first, second] = [await open(), await open({ database: proxy.config, waitMs: WAIT_MS })]
  await until('the key is cached', () => second.directory.caller(key))
  await changeMany()
  await disable(key)
  const [many] = await first.poll()
  await changeMany()
  proxy.away()
  second.directory.invalidate(many!)
  await second.poll()
  proxy.back()
  await until('the key is disabled', async () => (await second.directory.caller(key))?.disabled)
  assert.deepEqual(second.announced, [], 'all threads repeat their polls at this moment, and must not all announce')
})

test('after a restore, a thread that polls rarely forgets what the restore has undone', async () => {
  const key = await newKey('restored')
  const [main, thread] = [await open(), await open()]
  await disable(key)
  const [undone] = await main.poll()
  thread.directory.invalidate(undone!)
  assert.equal((await thread.directory.caller(key))?.disabled, true)
  // The list ends again where the thread has last read it, so the thread's own poll cannot notice the restore.
  await rig.admin(async (client) => {
    await setAppDisabled(client, key, false)
    await client.query('DELETE FROM changes WHERE number >= $1', [undone!.number])
    await client.query('UPDATE change_head SET number = $1', [undone!.number! - 1])
  })
  const announced = await main.poll()
  assert.deepEqual(keysOf(announced), [''], 'older versions poll when they hear an empty key')
  announced.forEach(thread.directory.invalidate)
  assert.equal((await thread.directory.caller(key))?.disabled, false)

  await disable(key)
  assert.deepEqual(keysOf(await thread.poll()), [key], 'a number from before the restore hides nothing')
})

test('a node that has started without the database tells its threads to poll, once it can read the list', async (t) => {
  const key = await newKey('started')
  const proxy = await proxyTo(t, rig.database)
  proxy.away()
  const [main, thread] = [await open({ database: proxy.config, waitMs: WAIT_MS }), await open()]
  await thread.directory.caller(key)
  await disable(key)
  proxy.back()
  await until('the key is disabled in the thread', async () => {
    for (const change of await main.poll()) thread.directory.invalidate(change)
    return (await thread.directory.caller(key))?.disabled
  })
})
