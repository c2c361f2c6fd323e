/** Makes archives. The same files always give the same bytes. */
import { execFileSync } from 'node:child_process'

/**
 * @param {object} options
 * @param {string} options.folder
 * @param {string[]} options.entries in the folder
 * @param {string} options.file
 * @param {number} options.seconds the time of all files, since 1970
 */
export function packFolder({ folder, entries, file, seconds }) {
  execFileSync('tar', [
    '--create',
    '--file',
    file,
    '--use-compress-program',
    'gzip --no-name -6',
    '--format=gnu',
    '--sort=name',
    `--mtime=@${seconds}`,
    '--owner=0',
    '--group=0',
    '--numeric-owner',
    '--mode=u+rwX,go+rX,go-w',
    '--directory',
    folder,
    ...entries,
  ])
}
