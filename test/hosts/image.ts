/** The images of docker/, built from this checkout. */
import { buildah, buildLog, checkout, podman } from './podman.ts'
import { pythonRegistrySettings, registrySettings } from './registry-settings.ts'
import { makePostgresStandIn, makeStandIns } from './stand-ins.ts'

/** As docker/docker-compose.yml names it. */
export const IMAGE = 'ghcr.io/worka-ai/anvil:main'
/** The image of the checkout that ANVIL_UPGRADE_FROM names. */
export const EARLIER_IMAGE = 'localhost/anvil-earlier'
/** As the recipes of docs/install/container.md name it. */
const RECIPE_NAMES = ['localhost/anvil', 'registry.example.com/anvil']
const BUILD_TIMEOUT_MS = 1_800_000

export interface BuiltImage {
  seconds: number
  bytes: number
  /** Of the image that it stands on. */
  baseBytes: number
}

/** @param pull base images come from their registry; else stand-ins are made for them */
export async function buildImages(pull: boolean): Promise<BuiltImage> {
  if (pull) await podman(['pull', 'docker.io/library/postgres:18'], { timeoutMs: BUILD_TIMEOUT_MS })
  else {
    await makeStandIns()
    await makePostgresStandIn()
  }
  const bud = [
    'bud',
    '--isolation=chroot',
    '--format',
    'docker',
    '--force-rm',
    '--layers',
    ...(pull ? [] : ['--pull-never']),
  ]
  const build = (log: string, ...args: string[]) =>
    buildah([...bud, ...args], { cwd: checkout, timeoutMs: BUILD_TIMEOUT_MS, logFile: buildLog(log) })
  // `docker compose` looks for this name when it reads docker/docker-compose.ha.yml.
  await build(
    'postgres-ha',
    ...pythonRegistrySettings(),
    '--tag',
    'docker.io/library/anvil-postgres-ha',
    'docker/postgres-ha',
  )
  const source = `--build-arg=UWS_SOURCE=${process.env['UWS_SOURCE'] || 'offline'}`
  const earlier = process.env['ANVIL_UPGRADE_FROM']
  if (earlier !== undefined)
    await build(
      'earlier',
      ...registrySettings(),
      '--tag',
      EARLIER_IMAGE,
      source,
      '--file',
      `${earlier}/docker/Dockerfile`,
      earlier,
    )
  const began = performance.now()
  const tags = [IMAGE, ...RECIPE_NAMES].flatMap((name) => ['--tag', name])
  await build('image', ...registrySettings(), ...tags, source, '--file', 'docker/Dockerfile', '.')
  return {
    seconds: (performance.now() - began) / 1000,
    bytes: await size(IMAGE),
    baseBytes: await size('docker.io/library/debian:trixie-slim'),
  }
}

async function size(image: string): Promise<number> {
  return Number(await podman(['image', 'inspect', '--format', '{{.Size}}', image]))
}
