/**
 * Forms must give the same in pieces of any size, and a form that is written anew from what was read must read as the
 * same.
 */
import assert from 'node:assert/strict'
import { S3Error } from '../../../src/main/s3/errors.ts'
import { FormReader } from '../../../src/main/gateway/http/form.ts'
import { RequestHeaders } from '../../../src/main/gateway/http/headers.ts'
import { refused } from '../refused.ts'
import type { FuzzTarget } from '../target.ts'

const headers = RequestHeaders.of([['content-type', 'multipart/form-data; boundary=XX']])

interface Form {
  fields: [string, string][]
  fileName: string | null
  file: Buffer
  ended: boolean
}

function read(input: Buffer, pieceBytes: number): Form {
  const form = new FormReader(headers)
  const file: Buffer[] = []
  for (let at = 0; at < input.length; at += pieceBytes) {
    const piece = input.subarray(at, at + pieceBytes)
    const taken = form.fileName === null ? form.readFields(piece) : 0
    if (taken !== null) form.readFile(piece.subarray(taken), (bytes) => file.push(Buffer.from(bytes)))
  }
  return { fields: [...form.fields], fileName: form.fileName, file: Buffer.concat(file), ended: form.fileEnded }
}

const part = (parameters: string, value: string | Buffer): (string | Buffer)[] => [
  `--XX\r\nContent-Disposition: form-data; ${parameters}\r\n\r\n`,
  value,
  '\r\n',
]
const escaped = (text: string): string => text.replaceAll('"', '%22').replaceAll('\r', '%0D').replaceAll('\n', '%0A')
const written = ({ fields, fileName, file }: Form): Buffer =>
  Buffer.concat(
    [
      ...fields.flatMap(([name, value]) => part(`name="${escaped(name)}"`, value)),
      ...part(`name="file"; filename="${escaped(fileName!)}"`, file),
      '--XX--\r\n',
    ].map((piece) => Buffer.from(piece)),
  )

export default {
  seeds: [
    Buffer.concat(
      [
        ...part('name="key"', 'a/${filename}'),
        ...part('name="x-amz-meta-a"', 'ü\r\n--X'),
        ...part('name="file"; filename="C:\\\\a.txt"', 'one\r\n--Xtwo\r\n'),
        '--XX--\r\n',
      ].map((piece) => Buffer.from(piece)),
    ),
    Buffer.concat(
      [...part('name=file', ''), ...part('name="submit"', 'Upload'), '--XX--'].map((piece) => Buffer.from(piece)),
    ),
  ],
  tokens: [
    '\r\n--XX\r\n',
    '\r\n--XX--',
    '\r\n--X',
    '\r\n\r\n',
    '\r',
    '--',
    'Content-Disposition: form-data; name="a"',
    '; filename="',
    '\\"',
    '%22',
    '\0',
  ],
  check(input) {
    const form = refused(S3Error, () => read(input, Math.max(1, input.length)))
    for (const pieceBytes of input.length < 1000 ? [1, 2, 7] : [61]) {
      const inPieces = refused(S3Error, () => read(input, pieceBytes))
      assert.deepEqual(inPieces, form)
    }
    if (
      form?.ended !== true ||
      form.fields.some(([, value]) => value.includes('\r\n--XX')) ||
      /\\|%/.test(form.fileName! + form.fields.map(([name]) => name).join(''))
    )
      return
    assert.deepEqual(read(written(form), 5), form)
  },
} satisfies FuzzTarget
