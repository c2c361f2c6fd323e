/** Renders the Helm chart with Helm, and checks the rendered objects. */
import { execFileSync, spawnSync } from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import { parseAllDocuments } from 'yaml'

const checkout = path.resolve(import.meta.dirname, '../..')
export const chart = path.join(checkout, 'charts', 'anvil')
/** The folder with Helm, kubeconform and its schemas. `npm run test:install` brings them. */
export const kubernetesTools = path.join(checkout, '.cache', 'kubernetes')
const own = path.join(kubernetesTools, 'bin', 'helm')
const program = fs.existsSync(own) ? own : 'helm'

/** What a test lacks to run Helm; null if Helm is installed. */
export const lacksHelm = (): string | null =>
  spawnSync(program, ['version']).status === 0 ? null : 'Helm (npm run test:install)'

export interface Rendered {
  apiVersion: string
  kind: string
  metadata: { name: string }
  spec: unknown
}

const kubeconform = path.join(kubernetesTools, 'bin', 'kubeconform')
const schemas = path.join(kubernetesTools, 'schemas')

/** What a test lacks to check objects against the API of Kubernetes; null if everything is installed. */
export const lacksSchemas = (): string | null =>
  fs.existsSync(kubeconform) && fs.existsSync(path.join(schemas, 'scheduledbackup-postgresql-v1.json'))
    ? null
    : 'kubeconform and its schemas (npm run test:install)'

/** The errors that the API of Kubernetes would find in these objects, one line each. */
export function refused(objects: readonly Rendered[]): string[] {
  const location = path.join(schemas, '{{ .ResourceKind }}{{ .KindSuffix }}.json')
  const { stdout, stderr } = spawnSync(kubeconform, ['-schema-location', location], {
    input: objects.map((one) => `---\n${JSON.stringify(one)}\n`).join(''),
    encoding: 'utf8',
  })
  return `${stdout}${stderr}`.split('\n').filter((line) => line !== '')
}

/** Runs Helm, and returns its output. @throws Error with the error message of Helm */
export const helm = (...args: string[]): string =>
  execFileSync(program, args, {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { PATH: process.env['PATH'], HOME: kubernetesTools },
  })

/** The options that name an image, without which the chart is refused. */
export const WITH_IMAGE = ['--set', 'image.repository=registry.example.org/anvil']

/** Returns the objects of the chart. @param args options of Helm, such as `--set replicas=3` */
export const render = (...args: string[]): Rendered[] =>
  parseAllDocuments(helm('template', 'anvil', chart, ...WITH_IMAGE, ...args))
    .map((document) => document.toJS() as Rendered | null)
    .filter((one) => one !== null)

export interface StatefulSet {
  replicas: number
  volumeClaimTemplates: { metadata: { name: string } }[]
  template: { metadata: { annotations?: Record<string, string> }; spec: PodSpec }
}

interface PodSpec {
  enableServiceLinks?: boolean
  terminationGracePeriodSeconds: number
  volumes: { name: string; configMap?: { name: string }; secret?: { secretName: string } }[]
  containers: [
    {
      image: string
      envFrom: { secretRef: { name: string } }[]
      env: {
        name: string
        value?: string
        valueFrom?: { fieldRef?: { fieldPath: string }; secretKeyRef?: { name: string; key: string } }
      }[]
      volumeMounts: { name: string; mountPath: string }[]
      lifecycle: { preStop: { exec?: { command: string[] } } }
    },
  ]
}

export const statefulSet = (objects: readonly Rendered[]): StatefulSet =>
  objects.find(({ kind }) => kind === 'StatefulSet')!.spec as StatefulSet
