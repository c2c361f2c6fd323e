import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import pino from 'pino'
import type { NodeId, PgId } from '../../shared/ids.ts'
import { monotonicMs } from '../../shared/monotonic.ts'
import { NodeLease } from './lease.ts'

const THREADS_TAKE_MS = 60

/**
 * A lease with a simulated database. Each renewal calls `renewed` with the age of the oldest read and the length of the
 * lease, in milliseconds.
 */
async function withLease(
  renewed: (oldestReadAgeMs: number, leaseMs: number) => void,
  oldestReadMs: () => Promise<number | null>,
  work: (lease: NodeLease) => Promise<void> = async () => {},
  nodes = 1,
  onLapsed?: () => void,
): Promise<void> {
  const stateDir = mkdtempSync(join(tmpdir(), 'anvil-lease-'))
  const lease = new NodeLease({
    metadata: {
      nodes: {
        register: () => Promise.resolve(true),
        registrations: () => Promise.resolve({ registered: [], removed: [] }),
        takeOverLease: () => Promise.resolve(),
        releaseLease: () => Promise.resolve(),
        renewLease: (_node, _process, leaseMs, oldestMs) => {
          assert.ok(oldestMs !== null)
          renewed(Date.now() - oldestMs, leaseMs)
          return Promise.resolve(true)
        },
      },
    },
    processId: 'this',
    stateDir,
    logger: pino({ level: 'silent' }),
    onLost: () => {},
    onLapsed,
    wanted: () => new Set(),
    nodes: () => nodes,
    report: async () => ({ oldestReadMs: await oldestReadMs(), inUse: new Set<PgId>() }),
    node: { nodeId: 'node' as NodeId, addrs: [], grpcAddr: '', zone: '', version: '' },
  })
  await lease.start()
  await work(lease)
  await lease.stop()
  rmSync(stateDir, { recursive: true })
}

/** What a lease publishes as the oldest read, in milliseconds before the moment of the call. */
async function published(oldestReadMs: () => Promise<number | null>): Promise<number> {
  let ageMs = NaN
  await withLease((age) => (ageMs = age), oldestReadMs)
  return ageMs
}

test('a read that begins while the threads are asked is not older than what the lease publishes', async () => {
  const ageMs = await published(async () => {
    await sleep(THREADS_TAKE_MS)
    return null
  })
  assert.ok(ageMs >= THREADS_TAKE_MS - 2, `published ${ageMs} ms ago, asked ${THREADS_TAKE_MS} ms ago`)
})

test('the oldest running read is published as old as it is', async () => {
  const startedMs = monotonicMs() - 5000
  const ageMs = await published(() => Promise.resolve(startedMs))
  assert.ok(ageMs >= 5000 && ageMs <= monotonicMs() - startedMs + 2, String(ageMs))
})

test('a renewal that is asked for comes at once, and one at a time', async () => {
  let renewals = 0
  let running = 0
  const slowly = async (): Promise<null> => {
    assert.equal(++running, 1)
    await sleep(THREADS_TAKE_MS)
    running--
    return null
  }
  await withLease(
    () => renewals++,
    slowly,
    async (lease) => {
      assert.equal(renewals, 1)
      for (let i = 0; i < 3; i++) lease.renewNow()
      while (renewals < 2) await sleep(1)
      await sleep(THREADS_TAKE_MS * 2)
      assert.equal(renewals, 2)
      lease.renewNow()
    },
  )
  assert.equal(renewals, 3, 'what is under way ends before the lease is given back')
})

for (const [nodes, everyMs] of [
  [3, 5000],
  [250, 5000],
  [1000, 20_000],
] as const) {
  test(`the lease of one of ${nodes} nodes is renewed every ${everyMs / 1000} s, and lasts six times as long`, async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const leases: number[] = []
    await withLease(
      (_age, leaseMs) => leases.push(leaseMs),
      () => Promise.resolve(null),
      async () => {
        t.mock.timers.tick(everyMs - 1)
        await new Promise(setImmediate)
        assert.equal(leases.length, 1)
        t.mock.timers.tick(1)
        await new Promise(setImmediate)
      },
      nodes,
    )
    assert.deepEqual(leases, [6 * everyMs, 6 * everyMs])
  })
}

test('a renewal after the end of the lease says that it had lapsed, and no other does', async (t) => {
  const { hrtime } = process
  let [pausedMs, lapses] = [0, 0]
  t.mock.method(process, 'hrtime', () => {
    const [seconds, nanoseconds] = hrtime()
    return [seconds + pausedMs / 1000, nanoseconds]
  })
  const seen: number[] = []
  const work = async (lease: NodeLease) => {
    for (const pauseMs of [10_000, 31_000, 10_000]) {
      pausedMs += pauseMs
      lease.renewNow()
      await sleep(0)
      seen.push(lapses)
    }
  }
  await withLease(
    () => {},
    () => Promise.resolve(null),
    work,
    1,
    () => lapses++,
  )
  assert.deepEqual(seen, [0, 1, 1])
})
