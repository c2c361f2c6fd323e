/**
 * Dependencies point one way: shared <- pure cores <- adapters <- gateway, grpc, maintenance <- the composition root.
 */
import assert from 'node:assert/strict'
import path from 'node:path'
import { test } from 'node:test'
import { handWritten, type Source } from './sources.ts'

/**
 * A folder of src/main, perhaps one in another. In the table `metadata/contract` is only that folder's contract.ts:
 * types, no behaviour.
 */
type Room = string

const every = '*'
const contracts = ['objects/contract', 'metadata/contract', 'directory/contract']

/** Who may import whom, besides itself. The room of a file is the innermost folder that is in the table. */
const allowed: Record<Room, Room[]> = {
  shared: [],
  workers: ['shared'],
  // pure: no sockets, files or clocks of their own
  placement: ['shared', 'metadata/contract'],
  'cluster/gossip': ['shared', 'cluster/membership/contract'],
  access: ['shared'],
  // adapters: each speaks to one outside system
  secrets: ['shared'],
  observability: ['shared'],
  config: ['shared', 'secrets'],
  postgres: ['shared', 'secrets', 'config/contract'],
  s3: ['shared'],
  metadata: ['shared', 'postgres'],
  directory: ['shared', 'access', 'postgres', 'secrets', 'config/contract'],
  'cluster/drives': ['shared', 'placement', 'secrets', 'metadata/contract'],
  'cluster/transport': ['shared', 'secrets', 'config/contract'],
  'cluster/membership': ['shared', 'cluster/gossip', 'cluster/transport', 'placement', 'metadata/contract'],
  cluster: [
    'shared',
    'secrets',
    'placement',
    'cluster/drives',
    'cluster/transport',
    'cluster/membership/contract',
    'metadata/contract',
  ],
  objects: ['shared', 'placement', 'secrets', 'metadata/contract', 'directory/contract'],
  tasks: ['shared', 'placement', 'metadata/contract'],
  // protocols and background work
  gateway: ['shared', 's3', 'access', 'observability', 'config/contract', ...contracts],
  grpc: ['shared', 's3', 'access', 'gateway', ...contracts],
  maintenance: ['shared', 'tasks', 'placement', 'cluster/drives', ...contracts],
  admin: [
    'shared',
    'access',
    'secrets',
    'placement',
    'cluster/drives',
    'postgres',
    'metadata',
    'directory',
    'maintenance',
    'grpc',
  ],
  mirror: [
    'shared',
    'secrets',
    'config',
    'postgres',
    'metadata',
    'directory',
    'placement',
    'cluster',
    'cluster/drives',
    'objects',
    'tasks',
    'maintenance',
  ],
  health: [
    'shared',
    'placement',
    'tasks',
    'cluster',
    'cluster/drives',
    'cluster/membership/contract',
    'mirror',
    'metadata/contract',
  ],
  joining: ['shared', 'secrets', 'config', 'postgres', 'cluster', 'cluster/transport', 'mirror', 'metadata/contract'],
  // on top of the store: only the rooms below this line import them
  features: ['shared', 's3', 'access', 'secrets', 'tasks', 'directory', 'objects', 'gateway', 'metadata/contract'],
  provision: [
    'shared',
    's3',
    'access',
    'secrets',
    'config',
    'postgres',
    'directory',
    'gateway',
    'admin',
    'features',
    'metadata/contract',
  ],
  api: [
    'shared',
    's3',
    'access',
    'secrets',
    'observability',
    'directory',
    'gateway',
    'tasks',
    'maintenance',
    'admin',
    'features',
    'metadata/contract',
    'joining/contract',
  ],
  // composition: the node with its threads, and the commands
  node: [every],
  cli: [every],
}

/** The functions for operators that a feature has. Only these files of features may import admin/. */
const featureAdmins = ['src/main/features/imports/admin.ts', 'src/main/features/replication/admin.ts']

/** Packages that are known in few places. */
const homes: Record<string, string[]> = {
  'uWebSockets.js': ['src/main/gateway/http/'],
  piscina: ['src/main/node/worker-pool.ts', 'src/workers/'],
  pg: [
    'src/main/admin/',
    'src/main/provision/',
    ...featureAdmins,
    'src/main/postgres/',
    'src/main/metadata/',
    'src/main/directory/',
    'src/main/mirror/',
    'src/main/node/threads/',
    'src/main/cli/',
  ],
  'hyparquet-writer': ['src/workers/'],
  'pg-copy-streams': ['src/main/metadata/', 'src/main/postgres/wire/'],
  // Loaded only if there is a provisioning file.
  yaml: ['src/main/provision/tree.ts'],
  commander: ['src/main/cli/'],
  '@grpc/grpc-js': ['src/main/grpc/', 'src/main/cli/cluster/grpc-client.ts'],
  jose: ['src/main/grpc/', 'src/main/s3/bearer-token.ts', 'src/main/directory/iam/'],
  'prom-client': ['src/main/observability/', 'src/main/node/metrics.ts', 'src/main/node/space/space-metrics.ts'],
  // Loaded only if there is a collector.
  '@opentelemetry/api': ['src/main/observability/span-exporter-thread.ts'],
  '@opentelemetry/exporter-trace-otlp-proto': ['src/main/observability/span-exporter-thread.ts'],
  '@opentelemetry/resources': ['src/main/observability/span-exporter-thread.ts'],
  libp2p: ['src/main/cluster/transport/'],
  '@chainsafe/libp2p-quic': ['src/main/cluster/transport/'],
  '@libp2p/interface': ['src/main/cluster/transport/'],
  '@libp2p/mdns': ['src/main/cluster/transport/'],
  '@libp2p/peer-id': ['src/main/cluster/transport/'],
  '@multiformats/multiaddr': ['src/main/cluster/transport/'],
  '@nats-io/transport-node': ['src/main/features/notifications/'],
  '@platformatic/kafka': ['src/main/features/notifications/'],
}

/** Generated; for the compiler alone. */
const ADDON_TYPES = 'native/addon/index.d.ts'

const everything = handWritten(['src'], ['.ts', '.tsx'])
const isBrowserApp = ({ file }: Source): boolean => file.startsWith('src/console/')
const sources = everything.filter((source) => !isBrowserApp(source))
const production = sources.filter(({ file }) => !file.endsWith('.test.ts'))

test('every room is in the table', () => {
  assert.deepEqual(
    [...new Set(sources.map(({ file }) => roomOf(file)))].filter((room) => allowed[room] === undefined),
    [],
  )
})

test('rooms import only what the table allows', () => {
  const wrong = production.flatMap((source) => {
    const from = roomOf(source.file)
    return localImports(source)
      .filter((target) => target !== ADDON_TYPES && !mayImport(from, target))
      .filter((target) => !(featureAdmins.includes(source.file) && roomOf(target) === 'admin'))
      .map((target) => `${source.file} imports ${target}`)
  })
  assert.deepEqual(wrong, [])
})

test('nothing in src imports tests, benches or scripts, and only tests import tests', () => {
  const wrong = production.flatMap((source) =>
    localImports(source)
      // The addon's generated types are for the compiler alone: they check the contract by hand against the real thing.
      .filter((target) => target !== ADDON_TYPES && (!target.startsWith('src/') || target.endsWith('.test.ts')))
      .map((target) => `${source.file} imports ${target}`),
  )
  assert.deepEqual(wrong, [])
})

test('the browser app gets only types from the node, and pure code from access and shared', () => {
  const wrong = everything.filter(isBrowserApp).flatMap((source) =>
    localImports({ ...source, text: source.text.replace(/^import type .*$/gm, '') })
      .filter((target) => !/^src\/(console|shared|main\/access)\//.test(target))
      .map((target) => `${source.file} imports ${target}`),
  )
  assert.deepEqual(wrong, [])
  assert.deepEqual(
    sources.flatMap((source) => localImports(source).filter((target) => target.startsWith('src/console/'))),
    [],
  )
})

test('packages stay in their homes', () => {
  const wrong = production.flatMap((source) =>
    specifiers(source)
      .filter((name) => homes[name] !== undefined && !homes[name].some((home) => source.file.startsWith(home)))
      .map((name) => `${source.file} imports ${name}`),
  )
  assert.deepEqual(wrong, [])
})

test('uWebSockets.js is loaded by its loader alone', () => {
  const typesOnly = /import type [^'"]+from 'uWebSockets\.js'/g
  const wrong = production.filter(
    ({ file, text }) =>
      file !== 'src/main/gateway/http/load-uws.ts' && /from 'uWebSockets\.js'/.test(text.replace(typesOnly, '')),
  )
  assert.deepEqual(
    wrong.map(({ file }) => file),
    [],
  )
})

test('the addon is named by its loader alone', () => {
  const wrong = production.filter(
    ({ file, text }) => file !== 'src/shared/load-native.ts' && /['"`/]anvil\.node['"`]/.test(text),
  )
  assert.deepEqual(
    wrong.map(({ file }) => file),
    [],
  )
})

function mayImport(from: Room, target: string): boolean {
  const to = roomOf(target)
  const rules = allowed[from] ?? []
  // Workers and shared never reach into the main thread's code, and only the commands know the commands.
  if (rules.includes(every)) return to !== 'cli' || from === 'cli'
  return to === from || rules.includes(to) || (target.endsWith('/contract.ts') && rules.includes(`${to}/contract`))
}

/** `src/main/cluster/gossip/swim.ts` -> cluster/gossip; `src/shared/ids.ts` -> shared. */
function roomOf(file: string): Room {
  const folders = file.split('/').slice(file.startsWith('src/main/') ? 2 : 1, -1)
  for (let depth = folders.length; depth > 1; depth--) {
    const room = folders.slice(0, depth).join('/')
    if (allowed[room] !== undefined) return room
  }
  return folders[0] ?? 'main'
}

function localImports(source: Source): string[] {
  return specifiers(source)
    .filter((specifier) => specifier.startsWith('.'))
    .map((specifier) => path.join(path.dirname(source.file), specifier))
}

function specifiers({ text }: Source): string[] {
  return [...text.matchAll(/\b(?:from|import)\s*\(?\s*'([^']+)'/g)].map((match) => match[1] ?? '')
}
