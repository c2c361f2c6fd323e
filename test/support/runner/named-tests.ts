/**
 * Loads a test file for `npm test -- --name`, and adds an empty test that the name matches. If no test of a file
 * matches, node:test runs its `after` hooks before its `before` hooks have ended, and its servers would never stop.
 */
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'

const [file, emptyTestName] = process.argv.slice(2) as [string, string]
await import(pathToFileURL(file).href)
await test(emptyTestName, () => {})
