/**
 * Asks the kernel whether a folder is on a spinning disk.
 * https://www.kernel.org/doc/Documentation/ABI/stable/sysfs-block (`queue/rotational`)
 */
import { readFile, realpath, stat } from 'node:fs/promises'
import { basename } from 'node:path'
import type { DriveKind } from '../../../shared/s3/storage-classes.ts'

/** Returns `hdd` if the kernel does not say, as for network file systems and ZFS. @param root is `/`, except in tests */
export async function detectKind(path: string, root = ''): Promise<DriveKind> {
  const { dev } = await stat(path, { bigint: true })
  const major = ((dev >> 8n) & 0xfffn) | ((dev >> 32n) & ~0xfffn)
  const minor = (dev & 0xffn) | ((dev >> 12n) & 0xffffff00n)
  const flag =
    (await flagOf(`${root}/sys/dev/block/${major}:${minor}`)) ?? (await flagOfMount(await realpath(path), root))
  return flag === '0' ? 'ssd' : 'hdd'
}

/** A partition has no flag of its own. Its disk is the folder above it. */
const flagOf = async (device: string): Promise<string | null> =>
  (await textOf(`${device}/queue/rotational`)) ?? textOf(`${device}/../queue/rotational`)

/** Btrfs gives its files device numbers that no disk has. Its line in the table of mounts names the disk. */
async function flagOfMount(path: string, root: string): Promise<string | null> {
  const mounts = ((await textOf(`${root}/proc/self/mounts`)) ?? '').split('\n').map((line) => {
    const [source = '', folder = ''] = line.split(' ').map(unescaped)
    return { source, folder: folder.replace(/\/?$/, '/') }
  })
  const source = mounts
    .filter(({ folder }) => `${path}/`.startsWith(folder))
    .toSorted((a, b) => a.folder.length - b.folder.length)
    .at(-1)?.source
  if (source?.startsWith('/dev/') !== true) return null
  // /dev/mapper has links to the devices. A container may have no /dev of the host.
  const device = (await realpath(root + source).catch(nullIfAbsent)) ?? source
  return flagOf(`${root}/sys/class/block/${basename(device)}`)
}

const unescaped = (text: string): string =>
  text.replaceAll(/\\([0-7]{3})/g, (_, octal: string) => String.fromCodePoint(Number.parseInt(octal, 8)))

const textOf = (file: string): Promise<string | null> =>
  readFile(file, 'utf8').then((text) => text.trim(), nullIfAbsent)

function nullIfAbsent(error: NodeJS.ErrnoException): null {
  if (!['ENOENT', 'ENOTDIR', 'EACCES', 'EPERM'].includes(error.code ?? '')) throw error
  return null
}
