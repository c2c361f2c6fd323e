/** XML bombs, references to files and servers, and documents that make the node work too much. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { before, it } from 'node:test'
import type { RawAnswer } from '../support/raw-http.ts'
import type { Target } from './target.ts'

const BUCKET = 'documents'
const MIB = 1024 * 1024

export function documentTests(target: () => Target): void {
  const send = (method: string, path: string, parameter: string, text: string): Promise<RawAnswer> => {
    const body = Buffer.from(text)
    return target().signed({
      method,
      path,
      query: { [parameter]: '' },
      headers: { 'content-md5': createHash('md5').update(body).digest('base64') },
      body,
    })
  }

  before(() => target().signed({ method: 'PUT', path: `/${BUCKET}` }))

  it('expands no entity, reads no file, and refuses documents that are too long or too deep', async () => {
    const laughs = Array.from({ length: 10 }, (_, i) => `<!ENTITY l${i + 1} "${`&l${i};`.repeat(10)}">`).join('')
    const around = (text: string): string => `<Delete><Object><Key>${text}</Key></Object></Delete>`
    const bombs: Record<string, string> = {
      'a billion laughs': `<!DOCTYPE x [<!ENTITY l0 "ha">${laughs}]>${around('&l10;')}`,
      'a file': `<!DOCTYPE x [<!ENTITY f SYSTEM "file:///etc/hostname">]>${around('&f;')}`,
      'a parameter entity': `<!DOCTYPE x [<!ENTITY % p SYSTEM "http://127.0.0.1:${target().node.port}/">%p;]>${around('a')}`,
      'a name of JavaScript': around('&constructor;'),
      'deep elements': '<a>'.repeat(MIB / 4),
      'many elements': `<Delete>${'<a/>'.repeat(MIB / 4)}</Delete>`,
      'many objects': `<Delete>${'<Object><Key>a</Key></Object>'.repeat(1001)}</Delete>`,
      'many attributes': `<Delete${' a="b"'.repeat(MIB / 8)}/>`,
      'many references': around('&#97;'.repeat(MIB / 8)),
      'many comments': `${'<!---->'.repeat(MIB / 8)}<Delete/>`,
      'a document that is too long': `<Delete>${' '.repeat(2 * MIB)}</Delete>`,
    }
    for (const [what, document] of Object.entries(bombs)) {
      const { status, code, text } = await send('POST', `/${BUCKET}`, 'delete', document)
      assert.deepEqual([status, code], [400, 'MalformedXML'], `${what}: ${text.slice(0, 300)}`)
    }
    assert.equal((await send('PUT', `/${BUCKET}`, 'encryption', bombs['a billion laughs']!)).code, 'MalformedXML')
    assert.equal((await send('PUT', `/${BUCKET}-new`, 'x', bombs['a billion laughs']!)).code, 'MalformedXML')
  })

  it('deletes a key once, even if the document names it many times', async () => {
    const rows = async (): Promise<number> => {
      const metrics = await (await fetch(`http://${target().node.env['ANVIL_METRICS_BIND_ADDR']}/metrics`)).text()
      return Number(/^anvil_metadata_batch_rows_sum\S* (\d+)/m.exec(metrics)![1])
    }
    for (const key of ['a', 'b'])
      await target().signed({ method: 'PUT', path: `/${BUCKET}/${key}`, body: Buffer.from('x') })
    const before = await rows()
    const named = ['a', ...Array.from({ length: 900 }, () => 'b')]
      .map((key) => `<Object><Key>${key}</Key></Object>`)
      .join('')
    const { text } = await send(
      'POST',
      `/${BUCKET}`,
      'delete',
      `<Delete>${named}<Object><Key>a</Key><ETag>other</ETag></Object></Delete>`,
    )
    assert.deepEqual([text.match(/<Deleted>/g)?.length, text.match(/<Code>\w+/g)], [901, ['<Code>InvalidRequest']])
    assert.equal(await rows(), before + 2)
    for (const key of ['a', 'b'])
      assert.equal((await target().signed({ method: 'HEAD', path: `/${BUCKET}/${key}` })).status, 404)
  })

  it('refuses policies that are deep, huge, or for JavaScript', async () => {
    const deep = '['.repeat(9000) + ']'.repeat(9000)
    const policies = [
      '['.repeat(MIB),
      deep,
      `{"Statement":${deep}}`,
      `{"Statement":${'{"a":'.repeat(MIB / 8)}`,
      '{"__proto__":{"Statement":[]}}',
      '{"Statement":[{"__proto__":{"Effect":"Allow"}}]}',
      '{"Statement":[null]}',
      '{"Statement":[{"Effect":"Allow","Principal":null,"Action":null,"Resource":null}]}',
    ]
    for (const json of policies) {
      const { status, code } = await send('PUT', `/${BUCKET}`, 'policy', json)
      assert.deepEqual([status, code], [400, 'MalformedPolicy'], json.slice(0, 80))
    }
  })
}
