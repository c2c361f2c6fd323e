/** The storage classes of a provisioning file. They are in the regional database, and are written after the commit. */
import { isDeepStrictEqual } from 'node:util'
import { AdminError } from '../../shared/admin-error.ts'
import { DRIVE_KINDS, layoutText, STANDARD, type ClassLayout } from '../../shared/s3/storage-classes.ts'
import {
  changedLayout,
  defineClass,
  definitionObstacle,
  requireClassName,
  requireValidLayout,
} from '../admin/classes.ts'
import { erasureCode } from '../config/values.ts'
import { about, converted, fields, flag, named, oneOf, text, type TypeOf } from './forms.ts'
import { checkedAt, mistake } from './mistakes.ts'
import type { Change, Target } from './run.ts'

export type WantedClasses = TypeOf<typeof classesForm>

const layoutForm = converted(
  fields({
    kind: about('The drives that take its objects.', oneOf(...DRIVE_KINDS, 'any')),
    code: about('The erasure code, such as 8+3, or auto to follow ANVIL_ERASURE_CODE.', converted(text, readCode)),
    smallOnSsd: about('Whether a class on hdd keeps its small objects on SSDs.', flag),
  }),
  ({ kind, ...rest }): Partial<ClassLayout> => ({ ...rest, ...(kind && { kind: kind === 'any' ? null : kind }) }),
)

export const classesForm = named(requireClassName, layoutForm)

function readCode(given: string): ClassLayout['code'] {
  const read = erasureCode(given.replaceAll(' ', ''))
  if (!('value' in read)) throw new AdminError(`must be ${read.must}`)
  return read.value === 'auto' ? null : read.value
}

export interface ClassSteps {
  changes: Change[]
  /** The classes that buckets may name. */
  names: ReadonlySet<string>
  run(): Promise<void>
}

/** @throws ProvisionError if a class is invalid, or the region cannot have it and `target.postpone` is not set */
export async function planClasses(wanted: WantedClasses, target: Target): Promise<ClassSteps> {
  const { classRegion: region, postpone } = target
  const defined = await region.metadata.classes.list()
  const differing: { name: string; layout: ClassLayout }[] = []
  for (const { name, value, place } of wanted) {
    const present = defined.find((one) => one.name === name)
    const layout = changedLayout(present, value)
    await checkedAt(place, () => requireValidLayout(layout))
    if (present !== undefined && isDeepStrictEqual(layout, changedLayout(present, {}))) continue
    const obstacle = await definitionObstacle(region, name, layout)
    if (obstacle === '') differing.push({ name, layout })
    else if (postpone === undefined) throw mistake(place, obstacle)
    else postpone(obstacle)
  }
  return {
    changes: differing.map(({ name, layout }) => ({
      tenant: '',
      resource: `storage class ${name}`,
      action: `set ${layoutText(layout)}`,
    })),
    names: new Set([STANDARD, ...[...defined, ...wanted].map(({ name }) => name)]),
    async run() {
      for (const { name, layout } of differing) await defineClass(region, name, layout, null)
    },
  }
}
