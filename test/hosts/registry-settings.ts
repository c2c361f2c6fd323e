/**
 * How this machine reaches the registries of packages, and which certificates it trusts: mounted into a build, so that
 * nothing of it stays in an image. All functions return options of `buildah bud`.
 */
import { execFileSync } from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'

const CERTIFICATES = '/etc/ssl/certs/ca-certificates.crt'
const PIP_CONFIG = '/etc/pip.conf'

/** For the registries of npm and of Rust. */
export function registrySettings(): string[] {
  const cargoHome = process.env['CARGO_HOME'] ?? path.join(os.homedir(), '.cargo')
  return mounted([
    [certificates(), CERTIFICATES],
    [path.join(import.meta.dirname, 'stand-ins', 'npmrc'), '/usr/local/lib/node_modules/npm/npmrc'],
    [npmConfig('userconfig'), '/root/.npmrc'],
    [npmConfig('globalconfig'), '/usr/local/etc/npmrc'],
    [path.join(cargoHome, 'config.toml'), '/usr/local/cargo/config.toml'],
  ])
}

/**
 * For PyPI. The certificates are mounted at a path of their own, because Debian's package of pip installs files at the
 * usual path.
 */
export function pythonRegistrySettings(): string[] {
  return mounted([
    [certificates(), '/etc/pip-certificates.crt'],
    [process.env['PIP_CONFIG_FILE'] ?? PIP_CONFIG, PIP_CONFIG],
    [path.join(import.meta.dirname, 'stand-ins', 'pip.conf'), '/root/.config/pip/pip.conf'],
  ])
}

const certificates = (): string => process.env['SSL_CERT_FILE'] ?? CERTIFICATES

function mounted(files: readonly (readonly [host: string, image: string])[]): string[] {
  return files.filter(([host]) => isFile(host)).flatMap(([host, image]) => ['--volume', `${host}:${image}:ro`])
}

function npmConfig(key: string): string {
  return execFileSync('npm', ['config', 'get', key], { encoding: 'utf8' }).trim()
}

function isFile(file: string): boolean {
  return fs.statSync(file, { throwIfNoEntry: false })?.isFile() ?? false
}
