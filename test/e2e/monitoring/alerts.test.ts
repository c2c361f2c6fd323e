/**
 * monitoring/ in a real Prometheus: each alert fires when its fault is made, and each panel of the dashboard has data.
 */
// @set extra
// @covers monitoring src/main/health src/main/observability src/main/node
import assert from 'node:assert/strict'
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { CreateBucketCommand, DeleteObjectCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3'
import { parse, stringify } from 'yaml'
import { bytes } from '../../support/bytes.ts'
import { TestCluster } from '../../support/cluster.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { flipBytes } from '../../support/corruption.ts'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const read = (...path: string[]): string => readFileSync(join(root, ...path), 'utf8')
const program = join(root, '.cache', 'prometheus', 'bin', 'prometheus')
const skip = existsSync(program) ? false : 'Prometheus is not installed: npm run test:install'
/** Only root may mount the small file system that the test fills. */
const mayMount = process.getuid!() === 0
const DISK_BYTES = 1024 ** 3
const OBJECTS = 20

const { groups } = parse(read('monitoring', 'anvil.rules.yml')) as { groups: { rules: { alert: string }[] }[] }
const rules = groups.flatMap((group) => group.rules).map(({ alert }) => alert)

let folder: string
/** The folder of all drives. */
let disk: string
let cluster: TestCluster
let prometheus: ChildProcess
let address: string
const drive = (node: number, number: number): string => join(disk, `node${node}-drive${number}`)

before(async () => {
  if (skip !== false) return
  folder = mkdtempSync(join(tmpdir(), 'anvil-alerts-'))
  disk = join(folder, 'disk')
  mkdirSync(disk)
  if (mayMount) execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${DISK_BYTES}`, 'anvil-test', disk])
  cluster = await TestCluster.started({
    nodes: 2,
    drives: 2,
    // Without any copy of the metadata, a warning would fire from the start.
    database: { archive_mode: 'on', archive_command: 'true' },
    envOf: (node) => ({ ANVIL_DATA_DIRS: [drive(node, 1), drive(node, 2)].join() }),
  })
  await cluster.sql('SELECT pg_switch_wal()')
  address = `127.0.0.1:${await freePort()}`
  await startPrometheus(cluster.nodes.map(({ env }) => env['ANVIL_METRICS_BIND_ADDR']!))
})
after(async () => {
  if (skip !== false) return
  prometheus?.kill()
  if (prometheus?.exitCode === null) await once(prometheus, 'exit')
  await cluster?.dispose()
  if (mayMount) execFileSync('umount', ['-l', disk])
  rmSync(folder, { recursive: true, force: true })
})

/**
 * Uses the configuration of docs/operate/monitoring.md, but Prometheus scrapes every two seconds, and the alerts fire
 * without their delay of minutes.
 */
async function startPrometheus(targets: string[]): Promise<void> {
  const [, example] = /^```yaml\n(.*?)^```/ms.exec(read('docs', 'operate', 'monitoring.md'))!
  const config = parse(example!) as { global: object; scrape_configs: [{ static_configs: object[] }] }
  config.global = { scrape_interval: '2s', evaluation_interval: '1s' }
  config.scrape_configs[0].static_configs = [{ targets }]
  writeFileSync(join(folder, 'prometheus.yml'), stringify(config))
  writeFileSync(
    join(folder, 'anvil.rules.yml'),
    read('monitoring', 'anvil.rules.yml')
      .replaceAll(/^ +for: .*\n/gm, '')
      .replaceAll(/\[\d+m\]/g, '[30s]'),
  )
  prometheus = spawn(
    program,
    [
      `--config.file=${join(folder, 'prometheus.yml')}`,
      `--storage.tsdb.path=${join(folder, 'data')}`,
      `--web.listen-address=${address}`,
    ],
    { stdio: 'ignore' },
  )
  await until(
    'Prometheus has scraped both nodes',
    async () => (await ask<{ result: unknown[] }>('query', { query: 'anvil_build_info' })).result.length === 2,
  )
}

async function ask<T>(path: string, parameters: Record<string, string> = {}): Promise<T> {
  const { data, error } = (await (
    await fetch(`http://${address}/api/v1/${path}?${new URLSearchParams(parameters).toString()}`)
  ).json()) as { data: T; error?: string }
  assert.equal(error, undefined)
  return data
}

/** Names of the alerts that fire now. */
async function firing(): Promise<string[]> {
  const { alerts } = await ask<{
    alerts: { state: string; labels: { alertname: string }; annotations: Record<string, string> }[]
  }>('alerts')
  // If the text uses a label that the alert does not have, the text has a gap there.
  for (const { annotations } of alerts)
    for (const text of Object.values(annotations)) assert.doesNotMatch(text, /error expanding|^ | {2}| $/)
  return [...new Set(alerts.filter(({ state }) => state === 'firing').map(({ labels }) => labels.alertname))].toSorted()
}

/**
 * Waits until none of these alerts fires. A busy node may miss a scrape, and without the delay that raises an alert for
 * a moment.
 */
const noneFires = (names: readonly string[]): Promise<boolean> =>
  until(
    `none of ${names.join(', ')} fires`,
    async () => {
      const now = await firing()
      return !names.some((name) => now.includes(name))
    },
    { timeoutMs: 60_000, everyMs: 500, detail: async () => (await firing()).join() },
  )

const raised = new Set<string>()

/** Makes a fault, and waits for its alerts. */
async function raises(names: readonly string[], fault: () => unknown): Promise<void> {
  await noneFires(names)
  await fault()
  await until(
    `${names.join(', ')} fire`,
    async () => {
      const now = await firing()
      return names.every((name) => now.includes(name))
    },
    { timeoutMs: 60_000, everyMs: 500, detail: async () => `${(await firing()).join()}\n${cluster.logTails()}` },
  )
  for (const name of names) raised.add(name)
}

/** Leaves an eighth of the file system free. At a tenth, the drives would take no new objects. */
function fillDisk(file: string): void {
  const { bavail, blocks, bsize } = statfsSync(disk)
  execFileSync('fallocate', ['--length', String((bavail - Math.floor(blocks / 8)) * bsize), file])
}

test(
  'no alert fires while all is well, and each fires when its fault is made',
  { skip, timeout: 300_000 },
  async () => {
    const { first } = cluster
    const s3 = first.s3()
    const get = (i: number): Promise<unknown> =>
      s3
        .send(new GetObjectCommand({ Bucket: 'watched', Key: `key-${i}` }))
        .then(({ Body }) => Body!.transformToByteArray())
    await s3.send(new CreateBucketCommand({ Bucket: 'watched' }))
    for (let i = 0; i < OBJECTS; i++)
      await s3.send(new PutObjectCommand({ Bucket: 'watched', Key: `key-${i}`, Body: bytes(200_000, i) }))
    for (let i = 0; i < OBJECTS; i++) await get(i)
    const doneMs = Date.now()
    // Prometheus checks the alerts every second. Without data, none of them can fire.
    await until(
      'Prometheus has scraped both nodes three times since then',
      async () => {
        const seconds = Math.floor((Date.now() - doneMs) / 1000)
        const { result } =
          seconds === 0
            ? { result: [] }
            : await ask<{ result: { value: [number, string] }[] }>('query', {
                query: `count_over_time(anvil_build_info[${seconds}s])`,
              })
        return result.length === 2 && result.every(({ value: [, scrapes] }) => Number(scrapes) >= 3)
      },
      { timeoutMs: 60_000 },
    )
    await noneFires(rules.filter((name) => mayMount || name !== 'AnvilDrivesFillUp'))

    const otherData = join(disk, 'other data')
    await raises(['AnvilDriveErrors', ...(mayMount ? ['AnvilDrivesFillUp'] : [])], async () => {
      assert.ok(flipBytes(drive(0, 1)) > 0)
      await first.adminSocket('POST', '/scrub')
      if (mayMount) fillDisk(otherData)
    })
    rmSync(otherData, { force: true })
    await raises(['AnvilHealthWarning'], async () => {
      await cluster.sql(`SELECT pg_create_physical_replication_slot('forgotten', true)`)
      await s3.send(new DeleteObjectCommand({ Bucket: 'watched', Key: 'key-0' }))
    })
    await raises(['AnvilNodeDown', 'AnvilNodeDead', 'AnvilNoSpareShard', 'AnvilRedundancyReduced'], () =>
      cluster.node(1).kill(),
    )
    await raises(['AnvilDriveOffline', 'AnvilDataUnreadable', 'AnvilHealthCritical'], () =>
      renameSync(drive(0, 2), `${drive(0, 2)}.away`),
    )
    let failing: NodeJS.Timeout | undefined
    await raises(['AnvilErrors'], () => {
      // these requests must fail, because the object cannot be read
      failing = setInterval(() => void get(1).catch(() => {}), 200)
    }).finally(() => clearInterval(failing))
    await raises(['AnvilBackgroundFails'], () => cluster.sql('ALTER TABLE database_verdict RENAME TO misplaced'))
    await raises(['AnvilDatabaseAway'], () => cluster.postgres.kill9())
    // As Kubernetes does when all pods are gone: the targets vanish, instead of being down.
    await raises(['AnvilNoNodeAnswers'], () => {
      const file = join(folder, 'prometheus.yml')
      const config = parse(readFileSync(file, 'utf8')) as { scrape_configs: [{ static_configs: object[] }] }
      config.scrape_configs[0].static_configs = [{ targets: [] }]
      writeFileSync(file, stringify(config))
      prometheus.kill('SIGHUP')
    })

    assert.deepEqual(
      rules.filter((name) => !raised.has(name)),
      mayMount ? [] : ['AnvilDrivesFillUp'],
    )
  },
)

test('each panel of the dashboard had data meanwhile', { skip }, async () => {
  const { panels } = JSON.parse(read('monitoring', 'grafana-dashboard.json')) as {
    panels: { title: string; targets: { expr: string }[] }[]
  }
  const now = Date.now() / 1000
  const empty: string[] = []
  for (const { title, targets } of panels) {
    for (const { expr } of targets) {
      const query = expr.replaceAll('$job', 'anvil').replaceAll('$__rate_interval', '10s')
      const { result } = await ask<{ result: { values: [time: number, value: string][] }[] }>('query_range', {
        query,
        start: String(now - 300),
        end: String(now),
        step: '1',
      })
      if (!result.some(({ values }) => values.some(([, value]) => value !== 'NaN'))) empty.push(title)
    }
  }
  // The repair may end before Prometheus sees it. test/e2e/monitoring/repair-progress.test.ts checks the metric of this panel.
  assert.deepEqual(
    empty.filter((title) => title !== 'Data that must still move'),
    [],
  )
})
