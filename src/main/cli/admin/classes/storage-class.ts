/** The `anvil admin class` commands. */
import { Option, type Command } from 'commander'
import { AdminError } from '../../../../shared/admin-error.ts'
import { formatBytes } from '../../../../shared/amounts.ts'
import {
  DRIVE_KINDS,
  layoutText,
  STANDARD,
  type ClassLayout,
  type DriveKind,
} from '../../../../shared/s3/storage-classes.ts'
import { command } from '../../../../shared/text/command.ts'
import {
  changedLayout,
  defineClass,
  definitionObstacle,
  differingBytes,
  listClasses,
  removeClass,
  requireClassName,
  requireValidLayout,
  type ClassRegion,
} from '../../../admin/classes.ts'
import { erasureCode } from '../../../config/values.ts'
import { operatorName } from '../../operator.ts'
import { printJson, printLine, printRows } from '../../output.ts'
import { withDatabases, withDirectory, type AdminDatabases } from '../databases.ts'
import { withRegion } from '../region-metadata.ts'

interface SetOptions {
  kind?: DriveKind | 'any'
  code?: string
  smallOnSsd?: boolean
  rewrite?: boolean
  dryRun?: boolean
}

export function addClassCommands(admin: Command): void {
  const classes = admin.command('class').description('storage classes: which drives and which code objects get')
  classes
    .command('list')
    .description('show the defined storage classes, and what they hold')
    .option('--json', 'print JSON')
    .action(async ({ json }: { json?: boolean }) => list(json === true))
  classes
    .command('set')
    .description('give a storage class a kind of drive and an erasure code; what is not given stays as it is')
    .argument('<class>', 'such as STANDARD or STANDARD_IA')
    .addOption(new Option('--kind <kind>', 'the drives that take its objects').choices([...DRIVE_KINDS, 'any']))
    .option('--code <k+m>', 'such as 8+3, or auto to follow ANVIL_ERASURE_CODE')
    .option('--small-on-ssd', 'a class on hdd keeps its small objects on SSDs')
    .option('--no-small-on-ssd', 'it keeps them on its own drives')
    .option('--rewrite', 'existing data gets this kind and code, too')
    .option('--no-rewrite', 'end a rewrite; what has moved stays where it is')
    .option('--dry-run', 'only check it, and say how much a rewrite would move')
    .action(set)
  classes
    .command('remove')
    .description('end the definition of a storage class; its data is then treated as without one')
    .argument('<class>')
    .action(async (name: string) => {
      await changing((region) => removeClass(region, name))
      printLine(`new objects of ${name} go to ${name === STANDARD ? 'all drives' : `the drives of ${STANDARD}`}`)
    })
}

const inRegion = <T>(databases: AdminDatabases, work: (region: ClassRegion) => Promise<T>): Promise<T> =>
  withRegion(databases, (metadata) => work({ metadata, erasureCode: databases.config.erasureCode, by: operatorName() }))

const looking = <T>(work: (region: ClassRegion) => Promise<T>): Promise<T> =>
  withDatabases((databases) => inRegion(databases, work))

/** Also writes the audit log, and tells the node of this host. */
const changing = <T>(work: (region: ClassRegion) => Promise<T>): Promise<T> =>
  withDirectory((_client, _keyring, databases) => inRegion(databases, work))

async function list(json: boolean): Promise<void> {
  const classes = await looking(listClasses)
  if (json) return printJson(classes)
  printRows(
    classes.map(({ name, kind, code, smallOnSsd, objectBytes, storedBytes, oldBytes, movingBytes }) => ({
      class: name,
      kind: (kind ?? 'any') + (smallOnSsd ? ', small on ssd' : ''),
      code: code === null ? 'auto' : `${code.k}+${code.m}`,
      objects: formatBytes(objectBytes),
      stored: formatBytes(storedBytes),
      old: formatBytes(oldBytes),
      toMove: formatBytes(movingBytes),
    })),
    ['class', 'kind', 'code', 'objects', 'stored', 'old', 'toMove'],
  )
}

async function set(name: string, { kind, code, smallOnSsd, rewrite, dryRun = false }: SetOptions): Promise<void> {
  requireClassName(name)
  if ((kind ?? code ?? smallOnSsd ?? rewrite) === undefined) throw new AdminError('give --kind, --code or both')
  const change: Partial<ClassLayout> = {
    ...(kind !== undefined && { kind: kind === 'any' ? null : kind }),
    ...(code !== undefined && { code: readCode(code) }),
    ...(smallOnSsd !== undefined && { smallOnSsd }),
  }
  const lines = await (dryRun ? looking : changing)(async (region) => {
    const present = (await region.metadata.classes.list()).find((one) => one.name === name)
    const layout = changedLayout(present, change)
    requireValidLayout(layout)
    // A rewrite must be able to end while drives are missing.
    const endsRewrite = present !== undefined && rewrite === false && Object.keys(change).length === 0
    const obstacle = endsRewrite ? '' : await definitionObstacle(region, name, layout)
    if (obstacle !== '') throw new AdminError(obstacle)
    if (dryRun)
      return [`the drives can carry ${name} with ${layoutText(layout)}`, await previewText(region, name, layout)]
    await defineClass(region, name, layout, rewrite ?? null)
    return [`new objects of ${name} get ${layoutText(layout)}`, ...(await oldDataLines(region, name))]
  })
  for (const line of lines) printLine(line)
}

const previewText = async (region: ClassRegion, name: string, layout: ClassLayout): Promise<string> =>
  `a rewrite would move about ${formatBytes(await differingBytes(region, name, layout))} of objects`

async function oldDataLines(region: ClassRegion, name: string): Promise<string[]> {
  const { oldBytes, movingBytes } = (await listClasses(region)).find((one) => one.name === name)!
  const stay = `about ${formatBytes(oldBytes)} of objects stay as they are, unless the default code would protect them better. ${command`anvil admin class set ${name} --rewrite`} moves them`
  const move = `about ${formatBytes(movingBytes)} of objects move in the background: \`anvil admin class list\` shows the rest`
  return [...(oldBytes > 0 ? [stay] : []), ...(movingBytes > 0 ? [move] : [])]
}

function readCode(text: string): ClassLayout['code'] {
  const read = erasureCode(text.replaceAll(' ', ''))
  if (!('value' in read)) throw new AdminError(`the code is ${text}, must be ${read.must}`)
  return read.value === 'auto' ? null : read.value
}
