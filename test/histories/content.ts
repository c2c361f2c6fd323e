/** The bytes of an object, as a short description: pieces of what clients have sent. */
import { bytes, md5 } from '../support/bytes.ts'

/** The bytes [from, to) of `bytes(to, seed)`. */
export type Piece = readonly [seed: number, from: number, to: number]

export type Content = readonly Piece[]

export const sizeOf = (content: Content): number => content.reduce((sum, [, from, to]) => sum + to - from, 0)

export const bytesOf = (content: Content): Buffer =>
  Buffer.concat(content.map(([seed, from, to]) => bytes(to, seed).subarray(from)))

/** The bytes [start, end) of it. */
export function slice(content: Content, start: number, end: number): Content {
  const pieces: Piece[] = []
  let at = 0
  for (const [seed, from, to] of content) {
    const [first, last] = [Math.max(start - at, 0), Math.min(end - at, to - from)]
    if (first < last) pieces.push([seed, from + first, from + last])
    at += to - from
  }
  return pieces
}

const MOST_DIGESTS = 100_000
const digests = new Map<string, string>()

/** MD5, in hex. */
export function digestOf(content: Content): string {
  const name = content.join(' ')
  if (digests.size >= MOST_DIGESTS) digests.clear()
  if (!digests.has(name)) digests.set(name, md5(bytesOf(content)))
  return digests.get(name)!
}
