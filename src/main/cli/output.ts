/** What commands print: lines and tables for people, JSON for programs. */
import { shown, withoutControls } from '../../shared/text/controls.ts'
import { clearProgress } from './progress.ts'

export function printLine(line: string): void {
  clearProgress()
  process.stdout.write(`${withoutControls(line)}\n`)
}

/** Prints a line to standard error. Use it for all output that is not the result of the command. */
export function printNotice(line: string): void {
  clearProgress()
  process.stderr.write(`${withoutControls(line)}\n`)
}

/**
 * Lets a command continue after its output pipe is closed, as in `anvil sync … | head -3`. Further output is dropped.
 * Any other failure to write ends the command, because its output would be incomplete.
 */
export function outliveReaders(): void {
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EPIPE') return
      const why = error.code === 'ENOSPC' ? 'the disk is full' : error.message
      if (stream === process.stdout) printNotice(`anvil: cannot write to standard output: ${why}`)
      process.exit(1)
    })
  }
}

/**
 * Makes the process exit when its output pipe is closed, as in `anvil ls | head`. Use it for commands that only print.
 */
export const endWithReader = (): void => void process.stdout.once('error', () => process.exit())

export const printJson = (value: unknown): void => printLine(JSON.stringify(value, null, 2))

/** Prints the given columns as a table, or the whole rows as a JSON array. */
export function printRows<T extends object>(
  rows: readonly T[],
  columns: readonly (keyof T & string)[],
  { json = false }: { json?: boolean } = {},
): void {
  if (json) return printJson(rows)
  for (const line of tableLines(rows, columns)) printLine(line)
}

/** Formats rows as the lines of a table with the given columns. */
export function tableLines<T extends object>(rows: readonly T[], columns: readonly (keyof T & string)[]): string[] {
  if (rows.length === 0) return ['(none)']
  const cells = [columns.map(heading), ...rows.map((row) => columns.map((column) => cell(row[column])))]
  const widths = columns.map((_, i) => Math.max(...cells.map((line) => line[i]!.length)))
  return cells.map((line) =>
    line
      .map((text, i) => text.padEnd(widths[i]!))
      .join('  ')
      .trimEnd(),
  )
}

/** Formats rows as a table with right-aligned columns. */
export function aligned(rows: readonly string[][]): string {
  const widths = rows[0]!.map((_, i) => Math.max(...rows.map((row) => row[i]!.length)))
  return rows
    .map((row) =>
      row
        .map((text, i) => text.padStart(widths[i]!))
        .join('  ')
        .trimEnd(),
    )
    .join('\n')
}

/** Turns a field name into a column heading: `driveId` becomes DRIVE ID. */
const heading = (column: string): string => column.replace(/(?<=[a-z0-9])[A-Z](?=[a-z])/g, ' $&').toUpperCase()

/** Prints the new keys of an app. No command shows the secret key again. */
export function printCredentials(
  credentials: { accessKey: string; secretKey: string },
  { json = false }: { json?: boolean } = {},
): void {
  if (json) return printJson(credentials)
  printLine(`access key  ${credentials.accessKey}`)
  printLine(`secret key  ${credentials.secretKey}`)
  printLine('The secret key is shown only now.')
}

function cell(value: unknown): string {
  if (value instanceof Date) return value.toISOString()
  if (typeof value === 'boolean') return value ? 'yes' : 'no'
  if (typeof value === 'string' || typeof value === 'number') return shown(String(value))
  return value === null || value === undefined ? '-' : JSON.stringify(value)
}
