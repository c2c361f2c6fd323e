/**
 * Answers as the text of HTTP/1.1. uWS gets this text as the value of the header `Server`, and adds the last line end.
 */
import type { Answer } from './answer.ts'

/** Each line begins with a line end. */
export function headerLines(headers: Answer['headers']): string {
  let lines = ''
  for (const [name, value] of headers) lines += `\r\n${name}: ${headerText(value)}`
  return lines
}

/**
 * Headers and document of the last answer of a connection. The line end that uWS adds counts as part of the document.
 */
export function wholeAnswer({ status, headers, body }: Answer, method: string): { text: string; bodyBytes: number } {
  const all: Answer['headers'] = [...headers, ['Date', new Date().toUTCString()], ['Connection', 'close']]
  const length = body.kind === 'text' ? Buffer.byteLength(body.text) + 2 : body.kind === 'head' ? body.length : 0
  if (body.kind === 'text') all.push(['Content-Type', body.contentType])
  if (status !== 204 && status !== 304) all.push(['Content-Length', String(length)])
  const head = `Anvil${headerLines(all)}\r\n`
  if (body.kind !== 'text' || method === 'HEAD') return { text: head, bodyBytes: 0 }
  return { text: `${head}\r\n${body.text}`, bodyBytes: length }
}

/** Without control characters: a line end would begin another header. */
function headerText(value: string): string {
  // oxlint-disable-next-line no-control-regex
  return /[\x00-\x08\x0a-\x1f\x7f]/.test(value) ? value.replace(/[\x00-\x08\x0a-\x1f\x7f]+/g, ' ') : value
}
