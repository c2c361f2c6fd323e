/**
 * Says where `JSON.parse` has failed, such as ` (line 4, column 3)`, or returns '' if that is unknown. V8's message is
 * not passed on, because it quotes the text, which may have a secret.
 */
export function placeOfJsonError(text: string): string {
  const at = failsAt(text)
  if (at === null) return ''
  const lines = text.slice(0, at).split('\n')
  const hint = /,\s*$/.test(text.slice(Math.max(0, at - 200), at)) && /[\]}]/.test(text[at] ?? '')
  return ` (line ${lines.length}, column ${lines.at(-1)!.length + 1}${hint ? ': remove the comma before it' : ''})`
}

/** V8 names no position for an unexpected token. So find the longest start of the text that only lacks its end. */
function failsAt(text: string): number | null {
  let [good, bad] = [0, text.length]
  if (onlyLacksEnd(text)) return text.trim() === '' ? null : text.length
  while (bad - good > 1) {
    const middle = Math.floor((good + bad) / 2)
    if (onlyLacksEnd(text.slice(0, middle))) good = middle
    else bad = middle
  }
  return good
}

function onlyLacksEnd(start: string): boolean {
  try {
    JSON.parse(start)
    return true
  } catch (error) {
    const { message } = error as SyntaxError
    const position = / at position (\d+)( \(line \d+ column \d+\))?$/.exec(message)?.[1]
    return message === 'Unexpected end of JSON input' || Number(position) >= start.length
  }
}
