#!/usr/bin/env node
/**
 * `npm run package [-- --arch arm64]`: Anvil for hosts without npm, Rust and a compiler. Writes into out/:
 * - anvil-VERSION-linux-ARCH.tar.gz, with Node, the addon and Postgres. `./anvil` runs it.
 * - anvil_VERSION_ARCH.deb, the same with a systemd unit.
 * - anvil-VERSION-linux-ARCH.cdx.json, the list of everything in them (CycloneDX).
 * - SHA256SUMS, of all packages that are there.
 * The same commit on the same machine gives the same bytes.
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import { parseArgs } from 'node:util'
import { COMMIT_FILE, commitOf } from '../src/main/config/commit.ts'
import { reportingFailure, setup } from './setup.mjs'
import { root } from './setup/paths.mjs'
import { say } from './setup/run.mjs'
import { buildFor } from './package/cross.mjs'
import { packDebian } from './package/debian.mjs'
import { gatherFiles } from './package/files.mjs'
import { packFolder } from './package/pack.mjs'
import { requirePortable } from './package/portable.mjs'
import { billOfMaterials } from './package/sbom.mjs'

const { arch } = parseArgs({ options: { arch: { type: 'string', default: process.arch } } }).values

await reportingFailure(async () => {
  await setup()
  const build = await buildFor(arch)
  const { version } = JSON.parse(fs.readFileSync(path.join(root, 'package.json'), 'utf8'))
  const out = path.join(root, 'out')
  const name = `anvil-${version}-linux-${arch}`
  const folder = path.join(out, name)
  // All files get the time of the commit, so that the same commit gives the same bytes.
  const seconds = Number(
    process.env.SOURCE_DATE_EPOCH ??
      execFileSync('git', ['-c', 'safe.directory=*', 'log', '-1', '--format=%ct'], { cwd: root, encoding: 'utf8' }),
  )
  fs.rmSync(folder, { recursive: true, force: true })
  gatherFiles(folder, build)
  fs.writeFileSync(path.join(folder, COMMIT_FILE), `${commitOf(root)}\n`)
  requirePortable(folder)
  const materials = `${name}.cdx.json`
  fs.writeFileSync(path.join(out, materials), billOfMaterials(version, seconds, build))
  fs.copyFileSync(path.join(out, materials), path.join(folder, 'packages.cdx.json'))
  say('packing …')
  packFolder({ folder: out, entries: [name], file: path.join(out, `${name}.tar.gz`), seconds })
  const debian = packDebian({ folder, out, version, seconds, build })
  fs.rmSync(folder, { recursive: true })
  const digest = (file) =>
    createHash('sha256')
      .update(fs.readFileSync(path.join(out, file)))
      .digest('hex')
  const packages = fs
    .readdirSync(out)
    .filter((file) => /^anvil[-_].*\.(tar\.gz|deb|cdx\.json)$/.test(file))
    .sort()
  fs.writeFileSync(path.join(out, 'SHA256SUMS'), packages.map((file) => `${digest(file)}  ${file}\n`).join(''))
  for (const file of [`${name}.tar.gz`, debian, materials])
    say(`out/${file}: ${(fs.statSync(path.join(out, file)).size / 1e6).toFixed(1)} MB`)
})
