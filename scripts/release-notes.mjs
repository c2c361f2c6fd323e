#!/usr/bin/env node
/**
 * `node scripts/release-notes.mjs [TAG]`: prints what CHANGELOG.md says about the version in package.json. Fails if the
 * Helm chart has another version. If a tag is given, the tag must name the same version, and CHANGELOG.md must have a
 * date for this version.
 */
import fs from 'node:fs'
import path from 'node:path'
import { root } from './setup/paths.mjs'

/**
 * @param {{ version: string, chart: string, changelog: string, tag?: string }} files
 * @returns {string} the notes
 */
export function releaseNotes({ version, chart, changelog, tag }) {
  for (const field of ['version', 'appVersion']) {
    const [, other] = new RegExp(`^${field}: (.*)$`, 'm').exec(chart) ?? []
    if (other !== version)
      throw new Error(`charts/anvil/Chart.yaml has ${field} ${other}, and package.json has version ${version}`)
  }
  const section = changelog.split(/^## /m).find((each) => each.startsWith(`${version} (`))
  if (section === undefined) throw new Error(`CHANGELOG.md has no section "## ${version} (…)"`)
  const [heading, ...notes] = section.split('\n')
  if (tag !== undefined && tag !== `v${version}`)
    throw new Error(`the tag is ${tag}, and package.json has version ${version}`)
  if (tag !== undefined && !/\(\d{4}-\d{2}-\d{2}\)$/.test(heading))
    throw new Error(`CHANGELOG.md has no date for version ${version}: "## ${heading}"`)
  return `${notes.join('\n').trim()}\n`
}

if (process.argv[1] === import.meta.filename) {
  const read = (file) => fs.readFileSync(path.join(root, file), 'utf8')
  try {
    process.stdout.write(
      releaseNotes({
        version: JSON.parse(read('package.json')).version,
        chart: read('charts/anvil/Chart.yaml'),
        changelog: read('CHANGELOG.md'),
        tag: process.argv[2],
      }),
    )
  } catch (error) {
    console.error(error.message)
    process.exitCode = 1
  }
}
