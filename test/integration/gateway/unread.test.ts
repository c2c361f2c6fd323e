/** Clients that send requests but do not read the answers. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { Agent } from 'node:https'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { after, before, describe, test } from 'node:test'
import { NodeHttpHandler } from '@smithy/node-http-handler'
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3'
import { bytes } from '../../support/bytes.ts'
import { eventually, pause, RawSocket } from '../../support/raw-socket.ts'
import { makeCertificate } from './certificate.ts'
import { type Harness, startHarness } from './harness.ts'
import { signed } from './sign.ts'

/** More than the kernel buffers for a client that does not read. */
const BIG = 20_000_000
/** Its answer has 250 KB. */
const list = signed({ method: 'GET', target: '/unread?list-type=2' }).head

for (const secure of [false, true]) {
  describe(secure ? 'over TLS' : 'without TLS', () => {
    const dir = mkdtempSync(path.join(tmpdir(), 'anvil-unread-'))
    let harness: Harness
    before(async () => {
      harness = await startHarness({ tls: secure ? makeCertificate(dir, 'unread') : null })
      const s3 = harness.client({
        requestHandler: new NodeHttpHandler({ httpsAgent: new Agent({ rejectUnauthorized: false }) }),
      })
      await s3.send(new CreateBucketCommand({ Bucket: 'unread' }))
      for (let i = 0; i < 200; i++)
        await s3.send(new PutObjectCommand({ Bucket: 'unread', Key: `${i}`.padEnd(1000, 'k'), Body: 'x' }))
      await s3.send(new PutObjectCommand({ Bucket: 'unread', Key: 'big', Body: bytes(BIG) }))
    })
    after(async () => {
      await harness.stop()
      rmSync(dir, { recursive: true })
    })

    const open = (): Promise<RawSocket> => (secure ? RawSocket.openTls(harness.port) : RawSocket.open(harness.port))
    const listed = (): number => harness.counters().requests['ListObjectsV2']?.[200] ?? 0

    /**
     * Sends requests and reads nothing, until an answer does not go out any more. Returns how many went out before it.
     */
    async function askUntilStuck(client: RawSocket): Promise<number> {
      client.socket.pause()
      const before = listed()
      for (let asked = before; asked < before + 400; asked++) {
        client.send(list)
        for (let waited = 0; listed() === asked; waited++) {
          if (waited === 50) return asked - before
          await pause(5)
        }
      }
      throw new Error('100 MB of answers were kept for a client that does not read')
    }

    test('a client that does not read its answers gets no further ones', async () => {
      const greedy = await open()
      await askUntilStuck(greedy)
      greedy.send(list)
      await eventually('the connection is cut', () => harness.counters().aborted === 1)
      greedy.close()
    })

    test('a client that reads late gets all of every answer', async () => {
      const late = await open()
      const answered = await askUntilStuck(late)
      late.socket.resume()
      for (let i = 0; i <= answered; i++) assert.match((await late.answer()).body, /<\/ListBucketResult>$/)
      assert.match((await late.send(list).answer()).body, /<\/ListBucketResult>$/)
      late.close()
    })

    test('if a client stops reading in the middle of an object, the memory is freed; it gets the rest when it reads on', async () => {
      const slow = await open()
      slow.socket.pause()
      slow.send(signed({ method: 'GET', target: '/unread/big', headers: { connection: 'close' } }).head)
      await eventually('its memory is given back', () => harness.store.releases === 1)
      slow.socket.resume()
      await slow.ended()
      const { received } = slow
      assert.ok(received.subarray(received.indexOf('\r\n\r\n') + 4).equals(bytes(BIG)))
    })
  })
}
