/**
 * Defines the names, options and examples of the file commands, such as `cp` and `ls`. The code of a command is loaded
 * only when it runs, so that every `anvil` command starts quickly.
 */
import { InvalidArgumentError, Option, type Command } from 'commander'
import { parseBytes, parseDurationMs } from '../../../shared/amounts.ts'
import type { CopyOptions, Mode } from './copy.ts'
import { awsFilter, type Filter, rcloneFilter, wildcard } from './filters.ts'

const examples = (...lines: string[]): string => `\nExamples:\n${lines.map((line) => `  anvil ${line}`).join('\n')}`

/** Adds the connection options that every command that talks to S3 has. */
export const connecting = (command: Command): Command =>
  command
    .option(
      '--profile <name>',
      'keys and endpoint of this profile (default: the AWS variables, the profile anvil, or the node of this host)',
    )
    .option('--endpoint <url>', 'another address than that of the profile')
    .option('--tls-ca <file>', 'certificates to trust')

const json = (command: Command): Command => command.option('--json', 'print JSON')

/** An option of the AWS CLI and rclone. It changes nothing, because sizes are always printed for people. */
const humanReadable = (): Option =>
  new Option('--human-readable', 'sizes with units, which is also the default').hideHelp()

/** Adds a command with the options that all file commands share. `lines` are the examples for its help text. */
type AddCommand = (usage: string, description: string, ...lines: string[]) => Command

export const adderOf =
  (group: Command): AddCommand =>
  (usage, description, ...lines) =>
    json(
      connecting(
        group
          .command(usage)
          .description(description)
          .addHelpText('after', examples(...lines)),
      ),
    )

export function addFileCommands(program: Command): void {
  const add = adderOf(program)
  add(
    'login [endpoint]',
    'keep an endpoint and its keys, also for the AWS tools; on the host of a node it finds them by itself',
    'login',
    'login https://s3.example.org --access-key AKIA… --profile work',
    'login https://console.example.org --browser',
  )
    .option('--access-key <key>', 'your access key; the secret key is asked for, or read from AWS_SECRET_ACCESS_KEY')
    .option('--region <name>', 'region of the deployment')
    .option('--browser', 'sign in with a browser; the endpoint is then the address of the console')
    .option('--force', 'replace the keys that the profile has for another store, without a question')
    .action(async (endpoint, options) => (await import('./login.ts')).login(endpoint, options))
  add(
    'ls [place]',
    'list buckets, or the objects in one',
    'ls',
    'ls anvil://photos/2026/',
    'ls -r --json anvil://photos',
  )
    .option('-r, --recursive', 'also what is in folders')
    .addOption(humanReadable())
    .action(async (place, options) => (await import('./show.ts')).list(place, options))
  addCopyCommands(add)
  addOtherToolsCopyCommands(add)
  filtering(add('rm <places...>', 'delete objects', 'rm anvil://photos/a.jpg', 'rm -r anvil://photos/old --dry-run'))
    .option('-r, --recursive', 'all that is in a folder')
    .action(async (places, options) => (await import('./change.ts')).remove(places, options))
  add('cat <place>', 'print an object', 'cat anvil://photos/README.md').action(async (place, options) =>
    (await import('./copy.ts')).copy('cp', [place, '-'], { ...options, jobs: 1 }),
  )
  add('stat <place>', 'size, type, checksums and metadata of an object', 'stat anvil://photos/a.jpg').action(
    async (place, options) => (await import('./show.ts')).stat(place, options),
  )
  add('mb <bucket>', 'make a bucket', 'mb anvil://photos').action(async (bucket, options) =>
    (await import('./change.ts')).makeBucket(bucket, options),
  )
  add('rb <bucket>', 'remove a bucket', 'rb anvil://photos', 'rb --force anvil://photos')
    .option('--force', 'with everything in it, old versions too')
    .action(async (bucket, options) => (await import('./change.ts')).removeBucket(bucket, options))
  addQueryCommands(add)
  program
    .command('completion <shell>')
    .description('print the completion of these commands for bash, zsh or fish')
    .addHelpText(
      'after',
      '\nExamples:\n  source <(anvil completion bash)\n  source <(anvil completion zsh)\n  anvil ' +
        'completion fish | source',
    )
    .action(async (shell: string) => (await import('./completion.ts')).printCompletion(shell))
}

/** Adds the commands `cp`, `mv` and `sync`. */
function addCopyCommands(add: AddCommand): void {
  copying(
    add(
      'cp <places...>',
      'copy files and objects: the last place is the target, - is standard input or output',
      'cp README.md anvil://photos/',
      'cp -r holiday anvil://photos/holiday',
      'cp -r anvil://photos/holiday . --exclude "*" --include "*.jpg"',
      'cp - anvil://backups/today.tar < today.tar',
    ),
    'cp',
  ).option('-r, --recursive', 'all that is in a folder')
  copying(
    add(
      'mv <places...>',
      'move files and objects: copy them, and delete what has arrived',
      'mv anvil://photos/a.jpg anvil://photos/b.jpg',
      'mv -r logs anvil://logs/web1',
    ),
    'mv',
  ).option('-r, --recursive', 'all that is in a folder')
  copying(
    add(
      'sync <source> <target>',
      'copy what is missing, has another size or is newer',
      'sync holiday anvil://photos/holiday',
      'sync --delete anvil://photos/holiday holiday',
    ),
    'sync',
  )
    .option('--delete', 'delete what the source does not have')
    .option('--size-only', 'compare sizes alone')
}

/** Adds the commands `copy` and `mirror`. Each means what it means in the tool that it comes from. */
function addOtherToolsCopyCommands(add: AddCommand): void {
  copying(
    add(
      'copy <source> <folder>',
      'as in rclone: copy a file, or what is in a folder, into a folder; skip what is unchanged, and delete nothing',
      'copy holiday anvil://photos/holiday',
    ),
    'copy',
  ).option('--size-only', 'compare sizes alone')
  copying(
    add(
      'mirror <source> <target>',
      'as in mc: copy what is missing in the target folder; replace and delete only on request',
      'mirror --overwrite holiday anvil://photos/holiday',
    ),
    'mirror',
  )
    .option('--overwrite', 'replace what has another size or is older')
    .addOption(new Option('--remove', 'delete what the source does not have').implies({ delete: true }))
}

const expireOption = (preset: string): Option =>
  new Option('--expire <time>', 'how long it works, such as 1h30m, 7d, or 3600 for seconds')
    .argParser(duration)
    .default(duration(preset), preset)

/** Adds the commands `share`, `presign`, `du` and `find`. */
function addQueryCommands(add: AddCommand): void {
  add(
    'share <place>',
    'print a link that works without keys',
    'share anvil://photos/a.jpg --expire 1h',
    'share --upload anvil://inbox/from-ann.zip',
  )
    .addOption(expireOption('7d'))
    .option('--upload', 'a link to upload to, with PUT')
    .action(async (place, options) => (await import('./show.ts')).share(place, options))
  add('presign <place>', 'as in the AWS CLI: `share`, for one hour by default', 'presign anvil://photos/a.jpg')
    .addOption(expireOption('1h'))
    .action(async (place, options) => (await import('./show.ts')).share(place, options))
  add('du <place>', 'how much a bucket or folder holds', 'du anvil://photos')
    .addOption(humanReadable())
    .action(async (place, options) => (await import('./show.ts')).usage(place, options))
  add(
    'find <place>',
    'find objects by name, size, age and tags',
    'find anvil://photos --name "*.jpg" --larger 10M',
    'find anvil://logs --older-than 30d',
    'find anvil://photos --tag kind=holiday',
  )
    .option('--name <pattern>', 'objects whose name fits, which is the part of the key after the last slash', wildcard)
    .option('--larger <size>', 'objects with more bytes, such as 500K or 10M', size)
    .option('--smaller <size>', 'objects with fewer bytes', size)
    .option('--older-than <time>', 'objects that were stored longer ago, such as 12h or 30d', age)
    .option('--newer-than <time>', 'objects that were stored since, such as 12h or 30d', age)
    .option('--tag <name=value>', 'objects with this tag; repeat the option for several tags', tag)
    .action(async (place, options) => (await import('./show.ts')).find(place, options))
}

/**
 * How many files are copied at the same time by default. The number is high, because a small file spends most of its
 * time waiting for the server's disks.
 */
const JOBS = 64

const copying = (command: Command, mode: Mode): Command =>
  filtering(command, mode === 'copy' ? rcloneFilter : awsFilter)
    .option('-j, --jobs <number>', 'files at a time', count, JOBS)
    .option('--content-type <type>', 'the type of all objects (default: by their names)')
    .action(async (...given: unknown[]) => {
      const options = given.at(-2) as CopyOptions
      await (
        await import('./copy.ts')
      ).copy(mode, given.slice(0, -2).flat() as string[], {
        ...options,
        ...(mode === 'cp' || mode === 'mv' ? {} : { recursive: true }),
      })
    })

/** Adds the filter options. --include and --exclude go into one list, because the last pattern that matches decides. */
function filtering(command: Command, filterOf = awsFilter): Command {
  const add =
    (include: boolean) =>
    (text: string, before: Filter[] = []): Filter[] => {
      const filters = (command.getOptionValue('filters') as Filter[] | undefined) ?? before
      command.setOptionValue('filters', [...filters, filterOf(text, include)])
      return []
    }
  return command
    .addOption(
      new Option(
        '--exclude <pattern>',
        'leave out the files or the folder that fit; of several patterns, the last that fits decides',
      ).argParser(add(false)),
    )
    .addOption(
      new Option('--include <pattern>', 'take what fits, although an --exclude before fits as well').argParser(
        add(true),
      ),
    )
    .option('--dry-run', 'only show what would be done')
    .option('-q, --quiet', 'print only errors')
}

function tag(text: string, before: Record<string, string> = {}): Record<string, string> {
  const [, name, value] = /^([^=]+)=(.*)$/s.exec(text) ?? []
  if (name === undefined) throw new InvalidArgumentError('It must be a name and a value, such as kind=holiday.')
  return { ...before, [name]: value! }
}

export function count(text: string): number {
  if (!/^[1-9]\d{0,2}$/.test(text)) throw new InvalidArgumentError('It must be a number from 1 to 999.')
  return Number(text)
}

function size(text: string): number {
  const bytes = parseBytes(text, { k: 1024, kb: 1024 })
  if (bytes === null) throw new InvalidArgumentError('It must be a size such as 500K or 10MiB.')
  return bytes
}

export function duration(text: string): number {
  const ms = parseDurationMs(text)
  if (ms === null) throw new InvalidArgumentError('It must be a time such as 30m, 1h30m or 7d.')
  return ms
}

/** An age needs a unit. `--older-than 30` may mean days, and as seconds it would find nearly every object. */
function age(text: string): number {
  if (!Number.isNaN(Number(text))) throw new InvalidArgumentError('It must have a unit, such as 30m, 12h or 7d.')
  return duration(text)
}
