/** The secret of the first app is printed once, and only if Anvil made it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Config } from '../config/contract.ts'
import { welcomeText } from './welcome.ts'

const config = {
  http: { host: '0.0.0.0', port: 9000 },
  tls: null,
  region: 'local',
  dataDirs: ['/data'],
  stateDir: '/state',
} as unknown as Config
const app = { accessKey: 'FIRSTKEY', secretKey: 'first-secret' }
const text = (created: boolean, file: string | null): string =>
  welcomeText(config, 9000, { runsDatabase: true, firstApp: { ...app, created, file } })

test('a generated secret is printed once, with the file that keeps it', () => {
  assert.match(
    text(true, '/state/first-app.json'),
    /secret key {4}first-secret\n.*kept in \/state\/first-app\.json[^]*SECRET_ACCESS_KEY=first-secret /,
  )
  assert.doesNotMatch(text(false, '/state/first-app.json'), /first-secret/)
})

test("the operator's own secret is never printed", () => {
  const shown = text(true, null)
  assert.doesNotMatch(shown, /first-secret/)
  assert.match(shown, /FIRSTKEY/)
})
