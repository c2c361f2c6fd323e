import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MAX_FORM_FIELDS_BYTES } from '../../../shared/limits.ts'
import { S3Error } from '../../s3/errors.ts'
import { FormReader } from './form.ts'
import { RequestHeaders } from './headers.ts'

const typed = (type: string): RequestHeaders => RequestHeaders.of([['content-type', type]])
const headers = typed('multipart/form-data; boundary=XX')

/** What a form of several pieces holds. */
function read(pieces: readonly Uint8Array[]): {
  fields: object
  fileName: string | null
  file: string
  ended: boolean
} {
  const form = new FormReader(headers)
  const file: Uint8Array[] = []
  for (const piece of pieces) {
    const taken = form.fileName === null ? form.readFields(piece) : 0
    if (taken !== null) form.readFile(piece.subarray(taken), (bytes) => file.push(Buffer.from(bytes)))
  }
  return {
    fields: Object.fromEntries(form.fields),
    fileName: form.fileName,
    file: Buffer.concat(file).toString('latin1'),
    ended: form.fileEnded,
  }
}

const field = (name: string, value: string): string =>
  `--XX\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`
const file = (content: string, name = 'a.txt'): string =>
  `--XX\r\nContent-Disposition: form-data; name="file"; filename="${name}"\r\nContent-Type: text/plain\r\n\r\n${content}\r\n`

test('a form gives the same in pieces of any size', () => {
  // Lines that look like the end of the file, but are not.
  const content = 'x\r\n--X\r\n--XY\r\r\n--X\r\r\n-\r\n\r\n--'
  const form = Buffer.from(
    `${field('Key', 'a ü\r\n--X')}${field('empty', '')}${file(content)}${field('later', 'ignored')}--XX--\r\n`,
  )
  const whole = { fields: { key: 'a ü\r\n--X', empty: '' }, fileName: 'a.txt', file: content, ended: true }
  assert.deepEqual(read([form]), whole)
  for (let at = 0; at <= form.length; at++)
    assert.deepEqual(read([form.subarray(0, at), form.subarray(at)]), whole, `cut at ${at}`)
  assert.deepEqual(read(Array.from(form, (byte) => Uint8Array.of(byte))), whole)
})

test('an empty file, and one that is cut off', () => {
  assert.deepEqual(read([Buffer.from(`${file('')}--XX--`)]), { fields: {}, fileName: 'a.txt', file: '', ended: true })
  for (const cut of ['', '\r\n', '\r\n--XX', '\r\n--XX-'])
    assert.equal(read([Buffer.from(file('abc').slice(0, -2) + cut)]).ended, false)
})

test('names of files as browsers and older clients write them', () => {
  const named = {
    'C:\\photos\\a.jpg': 'C:\\photos\\a.jpg',
    'a \\"b\\".txt': 'a "b".txt',
    'a %22b%22.txt': 'a "b".txt',
    'ü;=.txt': 'ü;=.txt',
    '': '',
  }
  for (const [written, name] of Object.entries(named))
    assert.equal(read([Buffer.from(file('', written))]).fileName, name)
})

test('forms that are refused', () => {
  const refused = (code: string, form: string | Buffer): void => {
    assert.throws(
      () => read([Buffer.from(form)]),
      (error) => error instanceof S3Error && error.code === code,
      `${code}: ${JSON.stringify(form.toString().slice(0, 80))}`,
    )
  }
  for (const form of [
    'preamble\r\n--XX\r\n',
    '--XY\r\n',
    '--XX \r\n',
    '--XX\r\n\r\n',
    '--XX\r\nContent-Disposition: form-data\r\n\r\n',
    '--XX\r\nContent-Disposition: attachment; name="a"\r\n\r\n',
    '--XX\r\nContent-Disposition: form-data; name="a"; name="b"\r\n\r\n',
    '--XX\r\nContent-Disposition: form-data; name="a\r\n\r\n',
    '--XX\r\nContent-Disposition: form-data; name="a"\r\nContent-Disposition: form-data; name="b"\r\n\r\n',
    field('a', 'nul \0') + file(''),
    Buffer.concat([Buffer.from(field('a', '').slice(0, -2)), Buffer.from([0xff]), Buffer.from(`\r\n${file('')}`)]),
    `${file('abc')}--XXYY`,
  ])
    refused('MalformedPOSTRequest', form)
  refused('IncorrectNumberOfFilesInPostRequest', `${field('a', 'b')}--XX--`)
  refused('InvalidArgument', field('a', 'b') + field('A', 'c') + file(''))
  refused('MaxPostPreDataLengthExceeded', field('a', 'x'.repeat(MAX_FORM_FIELDS_BYTES)) + file(''))
  refused('MaxPostPreDataLengthExceeded', `--XX\r\n${'x'.repeat(MAX_FORM_FIELDS_BYTES)}`)
})

test('only multipart/form-data is a form', () => {
  for (const type of [
    'multipart/form-data; boundary="a b"',
    'multipart/form-data',
    'text/plain; boundary=a',
    'multipart/mixed; boundary=a',
    `multipart/form-data; boundary=${'a'.repeat(71)}`,
    '',
  ]) {
    assert.throws(() => new FormReader(typed(type)), { code: 'PreconditionFailed' }, type)
  }
  for (const type of [
    'multipart/form-data; boundary="a:b"',
    'Multipart/Form-Data;charset=utf-8; boundary=----a_b',
    'multipart/form-data; boundary=a; charset=utf-8',
  ])
    assert.doesNotThrow(() => new FormReader(typed(type)), type)
})
