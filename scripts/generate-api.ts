/**
 * `npm run generate:api` runs this program. It writes docs/reference/openapi.json, which describes the routes of
 * /api/v1.
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { routes } from '../src/main/api/routes/index.ts'
import { openApiDocument } from '../src/main/api/routes/openapi.ts'

export const apiText = (): string => `${JSON.stringify(openApiDocument(routes), null, 2)}\n`

if (process.argv[1] === import.meta.filename)
  writeFileSync(join(import.meta.dirname, '../docs/reference/openapi.json'), apiText())
