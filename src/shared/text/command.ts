/** The commands that messages, log lines and the console suggest. Each must run as it is printed. */

type Value = string | number

/** A suggested command within a message. A backtick between single quotes belongs to a value, and does not end it. */
const IN_BACKTICKS = /(`(?:[^`'\\]|'[^']*'|\\')+`)/

/** Builds a command for a POSIX shell, such as commandLine`anvil ls ${path}`. Each value stays within one word. */
export const commandLine = (parts: TemplateStringsArray, ...values: readonly Value[]): string =>
  parts.reduce((line, part, i) => line + shellWord(String(values[i - 1])) + part)

/** Like `commandLine`, for use in a sentence: the command stands between backticks. */
export const command = (parts: TemplateStringsArray, ...values: readonly Value[]): string =>
  `\`${commandLine(parts, ...values)}\``

/** Cuts a message into pieces. Those at odd positions are its commands, with their backticks. */
export const splitCommands = (text: string): string[] => text.split(IN_BACKTICKS)

/** Rewrites the sentences and the commands of a message, each in its own way. */
export const rewrite = (
  text: string,
  { sentence = same, command: ofCommand = same }: Partial<Record<'sentence' | 'command', (piece: string) => string>>,
): string =>
  splitCommands(text)
    .map((piece, i) => (i % 2 === 0 ? sentence(piece) : ofCommand(piece)))
    .join('')

/** Quotes a value unless it is plain. Plain values get no quotes, because `docker run --env-file` would keep them. */
export const shellWord = (word: string): string =>
  /^[\w@%+:,./-][\w@%+=:,./#-]*$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`

const same = (piece: string): string => piece
