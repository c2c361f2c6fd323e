/** What the kinds of drives and the storage classes hold, for the status, the console and the metrics. */
import { formatBytes, formatCount } from '../amounts.ts'
import { spaceOf } from '../file-systems.ts'
import { DRIVE_KINDS } from '../s3/storage-classes.ts'

interface Host {
  drives: readonly { kind?: string | undefined; fileSystem: string; totalBytes: number; freeBytes: number }[]
}

export interface KindSpace {
  kind: string
  drives: number
  total: number
  used: number
}

/** Absent drives, which have a negative `freeBytes`, are left out. So is a kind without drives. */
export const kindSpace = (hosts: readonly Host[]): KindSpace[] =>
  DRIVE_KINDS.map((kind) => {
    const some = hosts.map(({ drives }) => ({
      drives: drives.filter((one) => one.kind === kind && one.freeBytes >= 0),
    }))
    return { kind, drives: some.reduce((sum, { drives }) => sum + drives.length, 0), ...spaceOf(some) }
  }).filter(({ drives }) => drives > 0)

export const kindText = ({ drives, total, used }: KindSpace): string =>
  `${formatBytes(used)} of ${formatBytes(total)} used, on ${formatCount(drives, 'drive')}`

export interface ClassFigures {
  layout: string
  objectBytes: number
  storedBytes: number
  oldBytes: number
  movingBytes: number
}

export const classText = ({ layout, objectBytes, storedBytes, oldBytes, movingBytes }: ClassFigures): string =>
  `${formatBytes(objectBytes)} of objects take ${formatBytes(storedBytes)}; new ones get ${layout}` +
  (oldBytes > 0 ? `; ${formatBytes(oldBytes)} have an earlier code or kind` : '') +
  (movingBytes > 0 ? `; ${formatBytes(movingBytes)} wait to be moved` : '')

export const betterCodeText = (code: string): string =>
  `${code} fits this cluster better: \`anvil admin plan\` compares the codes`
