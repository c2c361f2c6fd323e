import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partsOf } from './parts.ts'
import { type Memory, type Transport, UploadQueue } from './queue.ts'

const MIB = 1024 * 1024
const refusal = (status: number): Error => Object.assign(new Error(`status ${status}`), { status })

test('parts cover the file once, and are never more than 10,000', () => {
  for (const size of [1, 16 * MIB, 16 * MIB + 1, 300 * 1000 * MIB]) {
    const parts = partsOf(size)
    assert.ok(parts.length <= 10_000)
    assert.equal(parts[0]!.start, 0)
    assert.equal(parts.at(-1)!.end, size)
    assert.ok(parts.every((part, i) => i === 0 || part.start === parts[i - 1]!.end))
  }
})

test('a cut connection is tried again, and a refusal is not', async () => {
  let tries = 0
  const cut = setup({ put: () => (++tries < 3 ? Promise.reject(refusal(0)) : Promise.resolve()) })
  assert.equal(await cut.ends(file(10)), 'done')
  assert.equal(tries, 3)
  const refused = setup({ put: () => Promise.reject(refusal(403)) })
  assert.equal(await refused.ends(file(10)), 'failed')
  assert.equal(refused.queue.uploads[0]!.error, 'status 403')
})

test('an object that exists is replaced only on demand', async () => {
  const seen: boolean[] = []
  const { queue, ends, settled } = setup({
    put: (_target, _file, { replace }) => {
      seen.push(replace)
      return replace ? Promise.resolve() : Promise.reject(refusal(412))
    },
  })
  assert.equal(await ends(file(10)), 'exists')
  queue.resume(queue.uploads[0]!, { replace: true })
  assert.equal(await settled(), 'done')
  assert.deepEqual(seen, [false, true])
})

test('if only the answer to an upload was lost, the upload is done, and does not count as an object that existed before', async () => {
  let tries = 0
  const small = setup({
    put: () => Promise.reject(refusal(++tries === 1 ? 0 : 412)),
    holds: () => Promise.resolve(true),
  })
  assert.equal(await small.ends(file(10)), 'done')

  // A large file: the node does not answer until the user tries again.
  let isAway = true
  const begun: string[] = []
  const large = setup({
    exists: () => Promise.resolve(!isAway),
    begin: () => {
      begun.push('upload')
      return Promise.resolve('upload-1')
    },
    complete: () => (isAway ? Promise.reject(refusal(0)) : Promise.resolve()),
  })
  assert.equal(await large.ends(file(40 * MIB)), 'failed')
  isAway = false
  large.queue.resume(large.queue.uploads[0]!)
  assert.equal(await large.settled(), 'done')
  assert.equal(begun.length, 1)
})

test('a large file goes on with the parts that the node has, also in another page', async () => {
  const kept = new Map<string, string>()
  const there = new Map<number, { etag: string; size: number }>()
  const sent: number[] = []
  let isCut = true
  const parts: Partial<Transport> = {
    putPart: (_target, _id, number, body) => {
      if (isCut && number === 3) return Promise.reject(refusal(403))
      sent.push(number)
      there.set(number, { etag: `e${number}`, size: body.size })
      return Promise.resolve(`e${number}`)
    },
    parts: () => Promise.resolve(there),
    complete: (_target, id, etags) => {
      assert.deepEqual([id, ...etags], ['upload-1', 'e1', 'e2', 'e3'])
      return Promise.resolve()
    },
  }
  const large = file(40 * MIB)
  assert.equal(await setup(parts, kept).ends(large), 'failed')
  assert.equal(kept.size, 1)
  isCut = false
  assert.equal(
    await setup({ ...parts, begin: () => Promise.reject(new Error('a second upload')) }, kept).ends(large),
    'done',
  )
  assert.deepEqual(sent.sort(), [1, 2, 3])
  assert.equal(kept.size, 0)
})

test('a pause stops the requests, and cancelling has the node forget the parts', async () => {
  const aborted: string[] = []
  const begun = Promise.withResolvers<void>()
  const { queue } = setup({
    putPart: (_target, _id, _number, _body, { signal }) => {
      begun.resolve()
      return new Promise((_, reject) => signal.addEventListener('abort', () => reject(new Error('stopped'))))
    },
    abort: (_target, id) => {
      aborted.push(id)
      return Promise.resolve()
    },
  })
  queue.add('b', [{ key: 'k', file: file(40 * MIB) }])
  await begun.promise
  const [upload] = queue.uploads
  queue.pause(upload!)
  assert.equal(upload!.state, 'paused')
  await queue.cancel(upload!)
  assert.deepEqual(aborted, ['upload-1'])
  assert.deepEqual(queue.uploads, [])
})

function setup(overrides: Partial<Transport>, kept = new Map<string, string>()) {
  const done = (): Promise<void> => Promise.resolve()
  const transport: Transport = {
    exists: () => Promise.resolve(false),
    put: done,
    holds: () => Promise.resolve(false),
    begin: () => Promise.resolve('upload-1'),
    parts: () => Promise.resolve(new Map()),
    putPart: () => Promise.resolve('e'),
    complete: done,
    abort: done,
    ...overrides,
  }
  const memory: Memory = {
    read: (name) => kept.get(name) ?? null,
    write: (name, id) => {
      if (id === null) kept.delete(name)
      else kept.set(name, id)
    },
  }
  let changed = (): void => {}
  const queue = new UploadQueue({ transport, memory, changed: () => changed(), wait: done })
  const settled = (): Promise<string> =>
    new Promise((resolve) => {
      changed = () => {
        const { state } = queue.uploads[0]!
        if (state !== 'running' && state !== 'waiting') resolve(state)
      }
      changed()
    })
  const ends = (one: File): Promise<string> => {
    queue.add('b', [{ key: 'k', file: one }])
    return settled()
  }
  return { queue, ends, settled }
}

const file = (size: number): File => new File([new Uint8Array(size)], 'f', { lastModified: 1 })
