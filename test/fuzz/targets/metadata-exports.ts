import assert from 'node:assert/strict'
import { DamagedExport, ExportReader, ExportWriter, TransferError } from '../../../src/main/metadata/transfer/format.ts'
import type { FuzzTarget } from '../target.ts'

function written(rows: string[]): Buffer {
  const writer = new ExportWriter()
  return Buffer.concat([
    writer.head({
      id: '0'.repeat(32),
      exportedMs: 1,
      anvil: '0.1.0',
      deploymentId: 'd',
      region: 'eu',
      systemId: '1',
      snapshot: '1:1:',
      timeline: 1,
      schema: { regional: ['a'], global: [] },
      sequences: { regional: { b: 1 }, global: {} },
    }),
    writer.table({ database: 'regional', table: 'objects', columns: ['a', 'b'] }),
    ...rows.flatMap((row) => [...writer.frame(Buffer.from(row))]),
    writer.tableEnd(rows.length),
    writer.end(),
  ])
}

const seeds = [written([]), written(['1\t2\n', '3\t\\N\n'])]
const lastLine = (bytes: Buffer): number => bytes.lastIndexOf('\n', -2) + 1
/**
 * The seeds without their last line, which holds the digest. An export that is accepted must begin with one of these.
 */
const known = seeds.map((seed) => seed.subarray(0, lastLine(seed)))

async function* pieces(input: Buffer, pieceBytes: number): AsyncGenerator<Buffer> {
  for (let at = 0; at < input.length; at += pieceBytes) yield input.subarray(at, at + pieceBytes)
}

/** The rows, or why it is refused. */
async function read(input: Buffer, pieceBytes: number): Promise<{ rows: string } | { refused: string }> {
  try {
    const reader = new ExportReader(pieces(input, pieceBytes))
    await reader.head()
    let rows = ''
    // Each row of the seeds is one line.
    for (let table = await reader.next(0); table !== null; table = await reader.next(rows.split('\n').length - 1)) {
      for await (const frame of reader.frames()) rows += frame.toString('latin1')
    }
    return { rows }
  } catch (error) {
    if (error instanceof TransferError)
      return { refused: error instanceof DamagedExport ? 'damaged' : 'another version' }
    throw error
  }
}

export default {
  seeds,
  tokens: ['{"end":true,"rows":', '"sha256":', '"version":', '\n', '\0\0\0\0', 'null', '[]', '{}', '1e999'],
  async check(input) {
    const whole = await read(input, Math.max(1, input.length))
    for (const pieceBytes of [1, 13].filter((bytes) => input.length / bytes < 4000))
      assert.deepEqual(await read(input, pieceBytes), whole)
    if ('rows' in whole)
      assert.ok(
        known.some((prefix) => input.subarray(0, prefix.length).equals(prefix)),
        'a changed export is accepted',
      )
  },
} satisfies FuzzTarget
