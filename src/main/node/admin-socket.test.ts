import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { type IncomingMessage, request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { adminSocketPath } from './admin-socket-path.ts'
import { openAdminSocket } from './admin-socket.ts'

test('a path that is no URL is answered with 404, and the node goes on', async () => {
  const stateDir = mkdtempSync(join(tmpdir(), 'anvil-socket-'))
  const silent = { debug() {}, info() {}, warn() {}, error() {} }
  const socket = await openAdminSocket(stateDir, { 'GET /here': () => ({}) }, silent)
  try {
    for (const [path, status] of [
      ['//', 404],
      ['/here', 200],
    ] as const) {
      const [answer] = (await once(request({ socketPath: adminSocketPath(stateDir), path }).end(), 'response')) as [
        IncomingMessage,
      ]
      answer.resume()
      assert.equal(answer.statusCode, status)
    }
  } finally {
    await socket.close()
    rmSync(stateDir, { recursive: true })
  }
})
