import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempDisposable } from 'node:fs/promises'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { loadUws } from './load-uws.ts'
import { chunkedOutput } from './open-body.ts'

// A Unix socket takes a write of these sizes whole or not at all. So it is often full just before a chunk begins.
for (const length of [1000, 16_380, 20_000, 33_000]) {
  test(`texts of ${length} characters arrive whole, although the socket fills up`, async (t) => {
    await using folder = await mkdtempDisposable(join(tmpdir(), 'anvil-'))
    const socketPath = join(folder.path, 's')
    const texts = Array.from({ length: 2_000_000 / length }, (_, i) => `${i}`.padEnd(length, i % 3 === 2 ? 'é' : '.'))
    const exchange = { sentBytes: 0, cut() {} }
    let hadRoom: boolean[] = []
    const app = loadUws().App()
    t.after(() => app.close())
    app.get('/', (res) => {
      res.onAborted(() => {})
      setImmediate(() => {
        const output = chunkedOutput(res, exchange, () => {})
        hadRoom = texts.map((one) => output.write(one))
        output.end()
      })
    })
    assert.ok(await new Promise((resolve) => app.listen_unix(resolve, socketPath)))

    const [response] = await once(get({ socketPath, agent: false }), 'response')
    assert.ok((await text(response)) === texts.join(''), 'the body differs')
    assert.deepEqual([hadRoom[0], hadRoom.at(-1)], [true, false])
    assert.equal(exchange.sentBytes, Buffer.byteLength(texts.join('')))
  })
}
