import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { RequestHeaders } from '../../gateway/http/headers.ts'
import { createKeyring } from '../../secrets/keyring.ts'
import { openIdRoutes } from './openid.ts'
import type { ApiCall } from './route.ts'

test('strangers cannot flood the log with failed sign-ins', async () => {
  const levels: string[] = []
  const log = (level: string) => (): void => void levels.push(level)
  const call = {
    logger: { debug: log('debug'), info: log('info'), warn: log('warn'), error: log('error') },
    keyring: createKeyring([{ id: 'one', key: randomBytes(32) }]),
    oidcClients: [],
    query: { code: 'x', state: 'y' },
    headers: [],
    head: {
      method: 'GET',
      rawPath: '/',
      rawQuery: '',
      headers: new RequestHeaders(),
      remoteAddress: '127.0.0.1',
      secure: false,
    },
  } as unknown as ApiCall<unknown, unknown>
  for (let i = 0; i < 50; i++) assert.equal(await openIdRoutes['EndOpenId']!.run(call), '/?refused=SignInExpired')
  assert.deepEqual(levels, ['warn', ...Array<string>(49).fill('debug')])
})
