/** Defines storage classes. */
import { AdminError } from '../../shared/admin-error.ts'
import {
  layoutText,
  PLAIN_LAYOUT,
  STORAGE_CLASSES,
  type ClassLayout,
  type StorageClass,
} from '../../shared/s3/storage-classes.ts'
import type { ClassSpace, MetadataPart } from '../metadata/contract.ts'
import { classObstacle } from '../placement/class-plan.ts'
import type { ErasureCode, PlacementDrive } from '../placement/erasure-code.ts'
import { noteOperator } from './journal.ts'

export interface ClassRegion {
  metadata: MetadataPart<{
    classes: 'list' | 'set' | 'remove' | 'earlierNodes' | 'space'
    drives: 'list'
    nodes: 'list' | 'names'
    journal: 'add'
  }>
  /** ANVIL_ERASURE_CODE. */
  erasureCode: 'auto' | ErasureCode
  by: string
}

/** @throws AdminError */
export function requireClassName(name: string): void {
  if (!STORAGE_CLASSES.includes(name))
    throw new AdminError(`there is no storage class ${name}. S3 has these: ${STORAGE_CLASSES.join(', ')}`)
}

/** The layout of a class after `change`. What is not given stays as it is. */
export function changedLayout(present: ClassLayout | undefined, change: Partial<ClassLayout>): ClassLayout {
  const before = present ?? PLAIN_LAYOUT
  const { kind = before.kind, code = before.code, smallOnSsd = before.smallOnSsd && kind === 'hdd' } = change
  return { kind, code, smallOnSsd }
}

/** @throws AdminError if the layout contradicts itself */
export function requireValidLayout({ kind, smallOnSsd }: ClassLayout): void {
  if (smallOnSsd && kind !== 'hdd') throw new AdminError('only a class on hdd can keep its small objects on ssd')
}

/** Why the region cannot have this class now, or ''. Drives that are away count, because they may come back. */
export async function definitionObstacle(region: ClassRegion, name: string, layout: ClassLayout): Promise<string> {
  const earlier = await earlierNodesText(region.metadata)
  if (earlier !== '') return earlier
  const obstacle = classObstacle(await drivesInUse(region.metadata), layout, region.erasureCode)
  const hint =
    layout.kind === null ? '' : '. `anvil admin drive list` shows the kinds, and `drive set-kind` corrects them'
  return obstacle && `the drives cannot carry ${name} with ${layoutText(layout)}: ${obstacle}${hint}`
}

/** Says which running nodes know no storage classes, or returns ''. */
export async function earlierNodesText(
  metadata: MetadataPart<{ classes: 'earlierNodes'; nodes: 'names' }>,
): Promise<string> {
  const [earlier, names] = [await metadata.classes.earlierNodes(), await metadata.nodes.names()]
  if (earlier.length === 0) return ''
  return `storage classes need this version on all nodes. Upgrade ${earlier.map((id) => names.node(id)).join(', ')} first`
}

/** The drives that are neither lost nor drained. */
export async function drivesInUse(
  metadata: MetadataPart<{ drives: 'list'; nodes: 'list' }>,
): Promise<PlacementDrive[]> {
  const zones = new Map((await metadata.nodes.list()).map(({ nodeId, zone }) => [nodeId, zone]))
  return (await metadata.drives.list())
    .filter(({ state, drain }) => state === 'active' && drain === null)
    .map(({ driveId, nodeId, totalBytes, kind }) => ({
      driveId,
      nodeId,
      zone: zones.get(nodeId) ?? '',
      totalBytes,
      kind,
    }))
}

/** How much of a class differs from this layout. All of that would move with a rewrite. */
export async function differingBytes({ metadata }: ClassRegion, name: string, layout: ClassLayout): Promise<number> {
  const all = await metadata.classes.space([{ ...layout, name, sinceMs: 0 }])
  return all.find((one) => one.name === name)?.movingBytes ?? 0
}

/**
 * Call `definitionObstacle` first.
 * @param rewrite whether existing data gets the layout. With null, it does not if the kind or the code changes
 */
export async function defineClass(
  region: ClassRegion,
  name: string,
  layout: ClassLayout,
  rewrite: boolean | null,
): Promise<void> {
  await region.metadata.classes.set(name, layout, rewrite)
  const old = rewrite === null ? '' : rewrite ? ', also for existing data' : ', and existing data stays as it is'
  await noteOperator(region, { kind: 'class-changed', text: `${name} has ${layoutText(layout)}${old}` })
}

/** @throws AdminError if the class is not defined */
export async function removeClass(region: ClassRegion, name: string): Promise<void> {
  await requireDefinedClass(region.metadata, name)
  await region.metadata.classes.remove(name)
  await noteOperator(region, { kind: 'class-changed', text: `${name} is not defined any more` })
}

/** @throws AdminError */
export async function requireDefinedClass(metadata: MetadataPart<{ classes: 'list' }>, name: string): Promise<void> {
  requireClassName(name)
  if (!(await metadata.classes.list()).some((one) => one.name === name))
    throw new AdminError(`${name} is not defined: \`anvil admin class list\` shows the classes that are`)
}

/** The defined classes, and what they hold. */
export async function listClasses({ metadata }: Pick<ClassRegion, 'metadata'>): Promise<(StorageClass & ClassSpace)[]> {
  const classes = await metadata.classes.list()
  const space = await metadata.classes.space(classes)
  const none = { objectBytes: 0, storedBytes: 0, oldBytes: 0, movingBytes: 0 }
  return classes.map((one) => ({ ...one, ...(space.find(({ name }) => name === one.name) ?? none) }))
}
