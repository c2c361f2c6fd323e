/** Asks the person who runs a command. */
import { createInterface } from 'node:readline/promises'
import { Writable } from 'node:stream'

/** Reads the answer from the terminal, or from a line of standard input. */
export async function answer(question: string, isSecret: boolean): Promise<string> {
  process.stderr.write(question)
  // A secret does not appear on the screen.
  const output = isSecret ? new Writable({ write: (_chunk, _encoding, done) => done() }) : process.stderr
  const lines = createInterface({ input: process.stdin, output, terminal: process.stdin.isTTY })
  try {
    return (await lines.question('')).trim()
  } finally {
    lines.close()
    if (isSecret) process.stderr.write('\n')
  }
}

/** Asks for yes or no. Without a terminal, and after Ctrl-C or Ctrl-D, the answer is no. */
export async function isConfirmed(question: string): Promise<boolean> {
  if (!process.stdin.isTTY) return false
  const lines = createInterface({ input: process.stdin, output: process.stderr })
  try {
    return /^y(es)?$/i.test((await lines.question(`${question} [y/N] `)).trim())
  } catch (error) {
    if ((error as Error).name !== 'AbortError') throw error
    process.stderr.write('\n')
    return false
  } finally {
    lines.close()
  }
}
