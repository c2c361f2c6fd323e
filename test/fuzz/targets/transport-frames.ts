import assert from 'node:assert/strict'
import { FrameDecoder, FrameError, frame } from '../../../src/main/cluster/transport/frames.ts'
import { refused } from '../refused.ts'
import type { FuzzTarget } from '../target.ts'

const MAX_BYTES = 1000

/** The messages of an input and whether one is left unfinished, or 'refused'. */
function decoded(input: Buffer, pieceBytes: number): unknown {
  const decoder = new FrameDecoder(MAX_BYTES)
  const frames: string[] = []
  for (let at = 0; at < input.length; at += pieceBytes) {
    const found = refused(FrameError, () => decoder.push(input.subarray(at, at + pieceBytes)))
    // A bad frame ends the connection, and good frames before it in the same piece are lost as well.
    if (found === undefined) return 'refused'
    frames.push(...found.map((one) => Buffer.from(one).toString('hex')))
  }
  return { frames, unfinished: decoder.unfinished }
}

export default {
  seeds: [
    frame(Buffer.from('one'), Buffer.from('two')),
    Buffer.concat([frame(), frame(Buffer.alloc(999)), frame(Buffer.alloc(3))]),
  ],
  check(input) {
    const whole = decoded(input, Math.max(input.length, 1))
    for (const pieceBytes of [1, 7].filter((bytes) => input.length / bytes < 4000))
      assert.deepEqual(decoded(input, pieceBytes), whole)
  },
} satisfies FuzzTarget
