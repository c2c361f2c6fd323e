/** Parses options whose value is a duration, such as `30m`. */
import { Option } from 'commander'
import { parseDurationMs } from '../../../shared/amounts.ts'
import { AdminError } from '../../../shared/admin-error.ts'

/** The option `--since`. Its value is in milliseconds. @param preset the default, such as `7d` */
export const sinceOption = (description: string, preset: string): Option =>
  new Option('--since <time>', description)
    .argParser((text) => readAge(text, '--since'))
    .default(readAge(preset, '--since'), preset)

/** An option whose value is in milliseconds. @param flags such as `--for <time>` */
export const durationOption = (flags: string, description: string): Option =>
  new Option(flags, description).argParser((text) => readAge(text, flags.split(' ')[0]!))

/** Parses the value of an option into milliseconds. @throws AdminError */
function readAge(text: string, option: string): number {
  const ms = parseDurationMs(text)
  if (ms === null) throw new AdminError(`${option} is ${text}, must be a time such as 30m, 12h or 7d`)
  return ms
}
