/** `npm run generate:minio-table` writes the table of differences at the end of docs/use/minio.md. */
import fs from 'node:fs'
import path from 'node:path'
import { SECTIONS } from '../test/comparison/differences.ts'

const PAGE = path.resolve(import.meta.dirname, '../docs/use/minio.md')
const BEGIN = '<!-- npm run generate:minio-table writes this table -->\n'

export const currentPage = (): string => fs.readFileSync(PAGE, 'utf8')

export function freshPage(): string {
  const [text, table] = currentPage().split(BEGIN)
  if (table === undefined) throw new Error(`${PAGE} has no place for the table`)
  const rows = Object.entries(SECTIONS).flatMap(([title, differences]) => [
    `| **${title}** | | | |\n`,
    ...differences.map(({ topic, minio, anvil, why }) => `| ${topic} | ${minio} | ${anvil} | ${why} |\n`),
  ])
  return `${text}${BEGIN}| topic | MinIO | Anvil | why |\n|---|---|---|---|\n${rows.join('')}`
}

if (import.meta.main) fs.writeFileSync(PAGE, freshPage())
