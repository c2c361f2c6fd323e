import assert from 'node:assert/strict'
import { once } from 'node:events'
import http from 'node:http'
import net, { type AddressInfo } from 'node:net'
import { test } from 'node:test'
import { signInWithBrowser } from './browser-login.ts'

test('the command ends even if the browser keeps an unused connection open', { timeout: 30_000 }, async (t) => {
  const credentials = {
    endpoint: 'http://127.0.0.1:9000',
    region: 'local',
    accessKeyId: 'key',
    secretAccessKey: 'secret',
    sessionToken: 'token',
    endsMs: 1,
  }
  const console = http.createServer(
    (request, response) => void request.resume().on('end', () => response.end(JSON.stringify(credentials))),
  )
  await once(console.listen(0, '127.0.0.1'), 'listening')
  t.after(() => console.close())
  const shown = Promise.withResolvers<string>()
  t.mock.method(process.stderr, 'write', (text: string) => (shown.resolve(text), true))

  const signedIn = signInWithBrowser(
    `http://127.0.0.1:${(console.address() as AddressInfo).port}`,
    undefined,
    new AbortController().signal,
  )
  const port = Number(/port=(\d+)/.exec(await shown.promise)![1])
  const reserve = net.connect(port, '127.0.0.1')
  t.after(() => reserve.destroy())
  await once(reserve, 'connect')
  const closed = once(reserve.resume(), 'close')
  assert.match(await (await fetch(`http://127.0.0.1:${port}/?code=code`)).text(), /signed in/)
  assert.equal((await signedIn).accessKey, 'key')
  await closed
})

test('an answer that does not come from the console is explained', { timeout: 30_000 }, async (t) => {
  const answers: [status: number, body: string, said: RegExp][] = [
    [502, '<html>Bad Gateway</html>', /does not answer as the console does \(status 502\)/],
    [200, '<html>Welcome</html>', /\(status 200\)/],
    [200, 'null', /\(status 200\)/],
    [200, '', /\(status 200\)/],
    [403, '{"message": "The code is not valid."}', /^The code is not valid\.$/],
  ]
  for (const [status, body, said] of answers) {
    const proxy = http.createServer(
      (request, response) => void request.resume().on('end', () => response.writeHead(status).end(body)),
    )
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    t.after(() => proxy.close())
    const shown = Promise.withResolvers<string>()
    const { mock } = t.mock.method(process.stderr, 'write', (text: string) => (shown.resolve(text), true))
    const signedIn = signInWithBrowser(
      `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
      undefined,
      new AbortController().signal,
    )
    const refused = assert.rejects(
      signedIn,
      (error: Error) => error.name === 'FileCommandError' && said.test(error.message),
      body,
    )
    const port = Number(/port=(\d+)/.exec(await shown.promise)![1])
    mock.restore()
    await fetch(`http://127.0.0.1:${port}/?code=code`)
    await refused
  }
})

test('Ctrl-C ends the wait for the browser', { timeout: 30_000 }, async (t) => {
  const stopping = new AbortController()
  t.mock.method(process.stderr, 'write', () => (setImmediate(() => stopping.abort()), true))
  await assert.rejects(signInWithBrowser('http://127.0.0.1:1', undefined, stopping.signal), { name: 'AbortError' })
})
