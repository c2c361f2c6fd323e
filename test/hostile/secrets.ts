/**
 * Searches for every known secret in the answers of the node, in its log, and in the command lines of all processes.
 */
import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { it } from 'node:test'
import { presign, sign, UNSIGNED } from '../support/sigv4.ts'
import type { Target } from './target.ts'

const BUCKET = 'secrets'

/** The ways in which a secret may appear in a text. */
function forms(secret: string | Buffer): string[] {
  const bytes = Buffer.from(secret)
  const hex = bytes.toString('hex')
  return [
    ...(typeof secret === 'string' ? [secret, encodeURIComponent(secret)] : []),
    hex,
    hex.replace(/..(?=.)/g, '$& '),
    bytes.toString('base64').replace(/=+$/, ''),
    bytes.toString('base64url'),
  ]
}

export function secretTests(target: () => Target): void {
  const customerKey = randomBytes(32)

  it('sends the key of SSE-C with requests that fail in every possible way', async () => {
    const { node } = target()
    const key = (bytes: Buffer, prefix = 'x-amz-server-side-encryption-customer'): Record<string, string> => ({
      [`${prefix}-algorithm`]: 'AES256',
      [`${prefix}-key`]: bytes.toString('base64'),
      [`${prefix}-key-md5`]: createHash('md5').update(bytes).digest('base64'),
    })
    const [path, headers, host] = [`/${BUCKET}/a`, key(customerKey), `127.0.0.1:${node.port}`]
    const source = key(customerKey, 'x-amz-copy-source-server-side-encryption-customer')
    const wrong = { ...node.credentials, secretAccessKey: 'wrong' }
    await target().signed({ method: 'PUT', path: `/${BUCKET}` })
    assert.equal((await target().signed({ method: 'PUT', path, headers, body: Buffer.from('x') })).status, 200)
    assert.equal((await target().signed({ method: 'GET', path, headers })).text, 'x')
    assert.equal(
      (
        await target().signed({
          method: 'PUT',
          path: `/${BUCKET}/b`,
          headers: { 'x-amz-copy-source': path, ...source },
        })
      ).status,
      200,
    )
    const failures = [
      await target().signed({ method: 'GET', path, headers }, wrong),
      await target().signed({
        method: 'GET',
        path,
        headers: { ...headers, 'x-amz-server-side-encryption-customer-key-md5': 'x' },
      }),
      await target().signed({
        method: 'GET',
        path,
        headers: { ...headers, 'x-amz-server-side-encryption-customer-algorithm': 'AES128' },
      }),
      await target().signed({ method: 'GET', path: `${path}-absent`, headers }),
      await target().signed({ method: 'GET', path: `/${BUCKET}/b`, headers: key(randomBytes(32)) }),
      await target().raw({ method: 'GET', path, headers }),
      await target().raw({
        method: 'GET',
        path: presign({ method: 'GET', path, headers: { host }, credentials: wrong, query: headers }, 60),
      }),
      await target().raw({
        method: 'GET',
        path,
        headers: sign({
          method: 'PUT',
          path,
          headers: { host, ...source },
          payloadHash: UNSIGNED,
          credentials: node.credentials,
        }).headers,
      }),
    ]
    assert.deepEqual(
      failures.filter(({ status }) => status < 400),
      [],
    )
  })

  it('finds no internal error in the log', () => {
    const errors = target()
      .node.log()
      .split('\n')
      .filter((line) => line.includes('"level":50'))
    assert.deepEqual(errors, [])
  })

  it('finds no secret in answers, metrics, the log or command lines, even after Postgres was away', async () => {
    const { node, answers, secrets } = target()
    await target().restartPostgres()
    for (const path of ['/-/healthz', '/-/readyz']) await target().raw({ method: 'GET', path })
    const metrics = await (await fetch(`http://${node.env['ANVIL_METRICS_BIND_ADDR']}/metrics`)).text()
    const status = JSON.stringify(await node.adminSocket('GET', '/status'))
    const places: Record<string, string> = {
      answers: answers.join('\n'),
      log: node.log(),
      metrics,
      status,
      'command lines': commandLines(),
    }
    assert.match(places['log']!, /"level":10|a request was refused/, 'the log tells what happened')
    const found: string[] = []
    for (const [what, secret] of [...secrets, ['key of SSE-C', customerKey] as const]) {
      for (const form of forms(secret))
        for (const [place, text] of Object.entries(places))
          if (text.includes(form)) found.push(`${what} in ${place}: ${around(text, form)}`)
    }
    assert.deepEqual(found, [])
  })
}

function commandLines(): string {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map((pid) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, 'utf8')
      } catch {
        return '' // it has ended
      }
    })
    .join('\n')
}

const around = (text: string, form: string): string =>
  text.slice(Math.max(0, text.indexOf(form) - 200), text.indexOf(form) + 20)
