/**
 * The images that the hosts of the test's Kubernetes need. They reach no registry, so each reads them from an archive.
 */
import fs from 'node:fs'
import path from 'node:path'
import { kubernetesTools, render } from '../../support/chart.ts'
import { IMAGE } from '../image.ts'
import { buildah, podman } from '../podman.ts'

const TIMEOUT_MS = 600_000
export const operatorFile = path.join(kubernetesTools, 'operator', 'objects.yaml')

/** The objects that install CloudNativePG, as its release has them, but without pulling the image. */
export const operatorObjects = (): string =>
  fs.readFileSync(operatorFile, 'utf8').replace('imagePullPolicy: Always', 'imagePullPolicy: IfNotPresent')

/** @param versions tags that the image of this checkout gets */
export async function saveImages(archive: string, versions: readonly string[]): Promise<void> {
  const standIns = {
    pause: 'localhost/pause:latest',
    operator: /image: (ghcr\S+)/.exec(operatorObjects())![1]!,
    postgres: (render().find(({ kind }) => kind === 'Cluster')!.spec as { imageName: string }).imageName,
  }
  const bud = [
    'bud',
    '--isolation=chroot',
    '--format',
    'docker',
    '--force-rm',
    '--layers',
    '--pull-never',
    '--file',
    path.join(import.meta.dirname, 'Containerfile'),
  ]
  for (const [target, name] of Object.entries(standIns))
    await buildah([...bud, '--target', target, '--tag', name, path.dirname(operatorFile)], { timeoutMs: TIMEOUT_MS })
  const own = versions.map((version) => IMAGE.replace(/:.*/, `:${version}`))
  await podman(['tag', IMAGE, ...own])
  await podman(['save', '--multi-image-archive', '--output', archive, ...own, ...Object.values(standIns)], {
    timeoutMs: TIMEOUT_MS,
  })
}
