/**
 * `npm run generate:s3-table` writes the table of operations in docs/reference/s3-compatibility.md, from S3's catalogue
 * and what Anvil's operations declare.
 */
import fs from 'node:fs'
import path from 'node:path'
import { OWN_ACTIONS, type S3Action } from '../src/main/access/actions.ts'
import { S3_OPERATIONS } from '../src/main/gateway/catalogue.ts'
import { operations } from '../src/main/features/gateway-features.ts'

const PAGE = path.resolve(import.meta.dirname, '../docs/reference/s3-compatibility.md')
const BEGIN = '<!-- npm run generate:s3-table writes this table -->\n'
const END = '<!-- end of the table -->'

/** HeadBucket checks this permission in its own code, because its refusal must name the region of the bucket. */
const ASKED_INSIDE: Partial<Record<string, S3Action>> = { HeadBucket: 's3:HeadBucket' }

export const currentPage = (): string => fs.readFileSync(PAGE, 'utf8')

/** The page with the table as it should be. */
export function freshPage(page: string): string {
  const [before, after] = [page.indexOf(BEGIN), page.indexOf(END)]
  if (before === -1 || after === -1) throw new Error(`${PAGE} has no place for the table`)
  return page.slice(0, before + BEGIN.length) + table() + page.slice(after)
}

function table(): string {
  const supported = new Map<string, (typeof operations)[number]>(
    operations.map((operation) => [operation.name, operation]),
  )
  const rows = Object.entries(S3_OPERATIONS).map(([name, request]) => {
    const operation = supported.get(name)
    const status =
      operation === undefined ? 'no' : operation.partly === undefined ? 'yes' : `partly: ${operation.partly}`
    const access = ASKED_INSIDE[name] ?? operation?.access
    return `| ${name} | \`${request}\` | ${access == null ? '' : `\`${OWN_ACTIONS.get(access) ?? access}\``} | ${status} |\n`
  })
  return `| operation | request | action | supported |\n|---|---|---|---|\n${rows.join('')}`
}

if (import.meta.main) fs.writeFileSync(PAGE, freshPage(currentPage()))
