/** Test files run side by side, so a port that one of them has picked must not be given to another. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { freePort, reservePort } from '../support/ports.ts'

test('a port stays reserved while nobody listens on it, also against other processes', async () => {
  const port = await freePort()
  assert.equal(await reservePort(port), false)
  const program = `
    import { reservePort } from '${import.meta.resolve('../support/ports.ts')}'
    process.stdout.write(String(await reservePort(${port})))`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program])
  assert.equal(stdout, 'false')
})
