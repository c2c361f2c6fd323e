import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import fc from 'fast-check'
import type pg from 'pg'
import { keepRowsBinary, type DataRow } from './binary-rows.ts'

const message = (type: string, body: Buffer): Buffer => {
  const head = Buffer.alloc(5, type)
  head.writeInt32BE(body.length + 4, 1)
  return Buffer.concat([head, body])
}
const row = (values: (string | null)[]): Buffer => {
  const count = Buffer.alloc(2)
  count.writeInt16BE(values.length)
  return Buffer.concat([
    count,
    ...values.map((value) => {
      const length = Buffer.alloc(4)
      length.writeInt32BE(value === null ? -1 : Buffer.byteLength(value))
      return Buffer.concat([length, Buffer.from(value ?? '')])
    }),
  ])
}

test('rows are taken out of the stream in their place, wherever it is cut', () => {
  const answer = fc.oneof(
    fc.record({ row: fc.array(fc.option(fc.string({ unit: 'binary' })), { maxLength: 4 }) }),
    fc.record({ other: fc.string({ maxLength: 9 }) }),
  )
  fc.assert(
    fc.property(
      fc.array(answer, { maxLength: 8 }),
      fc.infiniteStream(fc.integer({ min: 1, max: 30 })),
      (answers, cuts) => {
        const seen: unknown[] = []
        const connection = Object.assign(new EventEmitter(), {
          attachListeners: (others: EventEmitter) =>
            void others.on('data', (bytes: Buffer) => seen.push(bytes.toString('latin1'))),
        })
        connection.on('dataRow', ({ fields }: DataRow) => seen.push(fields))
        keepRowsBinary({ connection } as unknown as pg.Client)
        const socket = new EventEmitter()
        connection.attachListeners(socket)
        const bytes = Buffer.concat(
          answers.map((each) => ('row' in each ? message('D', row(each.row)) : message('C', Buffer.from(each.other)))),
        )
        for (let at = 0; at < bytes.length;) socket.emit('data', bytes.subarray(at, (at += cuts.next().value!)))

        // Other messages may come together; only whole ones do.
        const joined = (all: unknown[]): unknown[] =>
          all.reduce<unknown[]>((out, each) => {
            if (typeof each === 'string' && typeof out.at(-1) === 'string') out.push(`${out.pop() as string}${each}`)
            else out.push(each)
            return out
          }, [])
        const expected = answers.map((each) =>
          'row' in each ? each.row : message('C', Buffer.from(each.other)).toString('latin1'),
        )
        assert.deepEqual(joined(seen), joined(expected))
      },
    ),
  )
})
