/** `npm run generate:api` runs this program. It writes docs/openapi.json, which describes the routes of /api/v1. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { routes } from '../src/main/console/api/index.ts'
import { openApiDocument } from '../src/main/console/api/openapi.ts'

export const apiText = (): string => `${JSON.stringify(openApiDocument(routes), null, 2)}\n`

if (process.argv[1] === import.meta.filename)
  writeFileSync(join(import.meta.dirname, '../docs/openapi.json'), apiText())
