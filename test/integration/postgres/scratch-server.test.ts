/** A backup is unpacked by `tar`, which ends at the end of the archive, maybe before the stream has ended. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { ScratchServer } from '../../../src/main/postgres/embedded/scratch-server.ts'

for (const failure of [null, new Error('the last blob cannot be read')])
  test(`a backup whose stream ${failure === null ? 'ends late is unpacked' : 'fails late is refused'}`, async (t) => {
    const stateDir = mkdtempSync(join(tmpdir(), 'anvil-scratch-'))
    t.after(() => rmSync(stateDir, { recursive: true }))
    writeFileSync(join(stateDir, 'PG_VERSION'), '18\n')
    const server = new ScratchServer(stateDir)
    const unpacked = server.unpack(
      (async function* () {
        yield execFileSync('tar', ['-c', '-f', '-', '-C', stateDir, 'PG_VERSION'])
        await sleep(500)
        yield Buffer.alloc(512)
        if (failure !== null) throw failure
      })(),
    )
    if (failure !== null) return assert.rejects(unpacked, failure)
    await unpacked
    assert.equal(readFileSync(join(server.folder, 'PG_VERSION'), 'utf8'), '18\n')
  })
