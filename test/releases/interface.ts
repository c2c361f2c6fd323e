/** What programs can rely on in a checkout, as a list of lines. It reads any release, so it relies on little. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { loadSync } from '@grpc/proto-loader'
import { S3_OPERATIONS } from '../../src/main/gateway/catalogue.ts'
import type { NodeProcess } from '../support/node-process.ts'
import { signedRequest } from '../support/raw-http.ts'

/** @param node runs the code of the checkout */
export async function interfaceOf(checkout: string, node: NodeProcess): Promise<string[]> {
  const lines = [
    ...settingsOf(checkout),
    ...(await commandsOf(node, [])),
    ...(await s3OperationsOf(node)),
    ...(await probesOf(node)),
    ...iamCallsOf(checkout),
    ...routesOf(checkout),
    ...(await metricsOf(checkout, node)),
    ...grpcOf(checkout),
  ]
  return [...new Set(lines)].sort()
}

const textOf = (file: string): string => (existsSync(file) ? readFileSync(file, 'utf8') : '')
const found = (text: string, form: RegExp): string[] =>
  [...text.matchAll(form)].map((match) => match.slice(1).join(' '))

/** The first cells of the tables of settings. */
function settingsOf(checkout: string): string[] {
  const page = textOf(join(checkout, 'docs/reference/settings.md')) || textOf(join(checkout, 'README.md'))
  return found(page, /^\| ([A-Z][A-Z\d_, *†‡]+) \|/gm)
    .flatMap((cell) => cell.match(/\w+/g)!)
    .map((name) => `setting ${name}`)
}

/** Commands with their arguments and flags, from their help. */
async function commandsOf(node: NodeProcess, words: readonly string[]): Promise<string[]> {
  const { stdout } = await node.anvil(...words, '--help')
  const name = ['anvil', ...words].join(' ')
  const [help = ''] = stdout.split('\nExamples:')
  const flags = found(help, /^ {2}((?:-\w, )?--[\w-]+)/gm).flatMap((both) => both.split(', '))
  const commands = found(
    help.replace(/^(Arguments|Options):\n(.+\n)*/gm, ''),
    /^ {2}([a-z][a-z-]*)(?:[| ]|$)/gm,
  ).filter((word) => word !== 'help')
  // A call with the arguments of then must not lack one now.
  const required = found(/^Usage: .*/.exec(help)?.[0] ?? '', /(<[^>]+>)/g).length
  const lines = [`command ${name} with ${required} arguments`, ...flags.map((flag) => `command ${name} ${flag}`)]
  for (const word of commands) lines.push(...(await commandsOf(node, [...words, word])))
  return lines
}

/** An operation that is not there is answered 501 before its bucket is looked for. */
async function s3OperationsOf(node: NodeProcess): Promise<string[]> {
  const lines: string[] = []
  for (const [name, request] of Object.entries(S3_OPERATIONS)) {
    const [, method = '', path = '', query = '', header] = /^(\w+) ([^ ?]+)(?:\?(\S+))?(?: (\S+))?$/.exec(request)!
    const { status } = await signedRequest(node.port, node.credentials, {
      method,
      path: path.replace(/^(\/bucket|\*)/, '/No_Such_Bucket'),
      query: Object.fromEntries(new URLSearchParams(query)),
      headers: header === undefined ? {} : { [header]: 'a/b' },
    })
    if (status !== 501 && status !== 405) lines.push(`S3 ${name}`)
  }
  return lines
}

async function probesOf(node: NodeProcess): Promise<string[]> {
  const paths = ['/-/healthz', '/-/readyz', '/minio/health/live', '/minio/health/ready', '/minio/health/cluster']
  const answers = await Promise.all(paths.map((path) => fetch(node.endpoint + path)))
  return paths.filter((_, i) => answers[i]!.ok).map((path) => `route GET ${path}`)
}

/** A test of IAM holds this page to the code. */
const iamCallsOf = (checkout: string): string[] =>
  found(textOf(join(checkout, 'docs/reference/iam.md')).split('\n## ')[0]!, /^\|[^|]*\|(.*)\|$/gm)
    .flatMap((cell) => cell.match(/\b[A-Z][a-z]+[A-Z]\w+/g) ?? [])
    .map((name) => `IAM ${name}`)

function routesOf(checkout: string): string[] {
  const { paths = {} } = JSON.parse(textOf(join(checkout, 'docs/reference/openapi.json')) || '{}') as {
    paths?: Record<string, object>
  }
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `route ${method.toUpperCase()} /api/v1${path}`),
  )
}

async function metricsOf(checkout: string, node: NodeProcess): Promise<string[]> {
  const served = await (await fetch(`http://${node.env['ANVIL_METRICS_BIND_ADDR']}/metrics`)).text()
  const documented = found(textOf(join(checkout, 'docs/reference/metrics.md')), /^\| `?(anvil_\w+)/gm)
  return [...found(served, /^# TYPE (anvil_\w+) (\w+)/gm), ...documented].map((metric) => `metric ${metric}`)
}

interface Message {
  type: { field?: { name: string; number: number; type: string; label: string; typeName: string }[] }
}

function grpcOf(checkout: string): string[] {
  const folder = join(checkout, 'proto/anvil/v1')
  const definitions = loadSync(
    readdirSync(folder).map((file) => join(folder, file)),
    { keepCase: true, includeDirs: [join(checkout, 'proto')] },
  )
  return Object.entries(definitions).flatMap(([name, definition]) =>
    'format' in definition
      ? ((definition as Message).type.field ?? []).map(
          (field) => `gRPC ${name}.${field.name} = ${field.number} ${field.label} ${field.typeName || field.type}`,
        )
      : Object.values(definition).map(
          ({ path, requestStream, responseStream }) => `gRPC ${path} streams ${requestStream} ${responseStream}`,
        ),
  )
}
