/** Makes new inputs by changing old ones. */

const INTERESTING = [0, 1, 0x7f, 0x80, 0xff]

/** A number below `end`. */
export type Below = (end: number) => number

/** One of the inputs, changed in a few places. `tokens` are words of the format. */
export function mutated(corpus: readonly Buffer[], tokens: readonly string[], below: Below): Buffer {
  let input = corpus[below(corpus.length)]!
  for (let changes = below(4); changes >= 0; changes--) input = changed(input, corpus, tokens, below)
  return input
}

function changed(input: Buffer, corpus: readonly Buffer[], tokens: readonly string[], below: Below): Buffer {
  const at = below(input.length + 1)
  const end = at + below(Math.min(input.length - at, 64) + 1)
  const replaced = (bytes: Uint8Array): Buffer => Buffer.concat([input.subarray(0, at), bytes, input.subarray(end)])
  switch (below(7)) {
    case 0:
      return replaced(Buffer.alloc(0))
    case 1:
      return Buffer.concat([input.subarray(0, end), input.subarray(at)])
    case 2: {
      const other = corpus[below(corpus.length)]!
      const from = below(other.length + 1)
      return replaced(other.subarray(from, from + below(other.length - from + 1)))
    }
    case 3:
      return tokens.length === 0 ? input : replaced(Buffer.from(tokens[below(tokens.length)]!))
    case 4:
      return Buffer.concat([input.subarray(0, at), Buffer.of(below(256)), input.subarray(at)])
    case 5: {
      // A long repetition shows where time or memory grows faster than the input.
      const piece = input.subarray(at, end)
      return piece.length === 0 ? input : replaced(Buffer.alloc(piece.length * (1 + below(200)), piece))
    }
    default: {
      const copy = Buffer.from(input)
      if (at < copy.length)
        copy[at] = below(2) === 0 ? copy[at]! ^ (1 << below(8)) : INTERESTING[below(INTERESTING.length)]!
      return copy
    }
  }
}
