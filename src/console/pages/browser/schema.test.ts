import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parquetWriteBuffer } from 'hyparquet-writer'
import { readSchema } from './schema.ts'

const reader =
  (file: Uint8Array<ArrayBuffer>) =>
  async (range: readonly [number, number] | number): Promise<ArrayBuffer> =>
    (typeof range === 'number' ? file.slice(-range) : file.slice(range[0], range[1] + 1)).buffer

test('safetensors tells its tensors', async () => {
  const header = new TextEncoder().encode(
    JSON.stringify({
      __metadata__: { format: 'pt' },
      'layer.weight': { dtype: 'BF16', shape: [2, 3], data_offsets: [0, 12] },
    }),
  )
  const file = new Uint8Array(8 + header.length + 12)
  new DataView(file.buffer).setBigUint64(0, BigInt(header.length), true)
  file.set(header, 8)
  assert.deepEqual(await readSchema('safetensors', file.length, reader(file)), {
    summary: '1 tensor, 6 parameters',
    columns: [['layer.weight', 'BF16 [2, 3]']],
  })
})

test('Parquet tells its columns', async () => {
  const file = new Uint8Array(
    parquetWriteBuffer({
      columnData: [
        { name: 'city', data: ['Berlin', 'Oslo'], type: 'STRING' },
        { name: 'people', data: [3_700_000, 717_000], type: 'INT32' },
      ],
    }),
  )
  const { summary, columns } = await readSchema('parquet', file.length, reader(file))
  assert.match(summary, /^2 rows in 1 group, 2 columns/)
  assert.deepEqual(
    columns.map(([name]) => name),
    ['city', 'people'],
  )
  assert.match(columns[1]![1], /^int32/)
})

test('a damaged file is refused before its length is believed', async () => {
  const file = new Uint8Array(64).fill(255)
  await assert.rejects(readSchema('safetensors', file.length, reader(file)))
  await assert.rejects(readSchema('parquet', file.length, reader(file)))
})
