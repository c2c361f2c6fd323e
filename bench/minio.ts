/**
 * MinIO with six drives and the code 4 + 2: on one host, or on six hosts with one drive each. MinIO is AGPL, so it is
 * only run as a separate process.
 */
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { S3Client } from '../src/main/s3/client.ts'
import { LOOPBACK, type NodeHost } from '../test/support/node-process.ts'
import { freePort } from '../test/support/ports.ts'
import { until } from '../test/support/until.ts'
import { installedBinary, minioEnvironment, PEER_CREDENTIALS, spawnPeer } from './peers.ts'
import { cpuSeconds, networkOf } from './processes.ts'
import { slowDrivesOn } from './slow-drive.ts'
import { connectionTo, type Certificate, type Target } from './target.ts'

export const MINIO_NOTE = 'MinIO 2025-01-20 with six drives and `EC:2`'

const DRIVES = 6
const START_TIMEOUT_MS = 120_000
const PROBE = { bucket: 'probe', key: 'probe' }

/**
 * @param hosts one host, or six. Clients talk to the first
 * @param certificate MinIO then uses TLS between its hosts and with clients, because both use the same port
 */
export async function startMinio(
  hosts: readonly NodeHost[] = [LOOPBACK],
  certificate?: Certificate,
  hasSlowDrives = false,
): Promise<Target> {
  const binary = installedBinary('minio')
  const dir = mkdtempSync(join(tmpdir(), 'anvil-bench-peer-'))
  const port = await freePort()
  const drives = Array.from({ length: DRIVES }, (_, i) => join(dir, `drive${i + 1}`))
  for (const drive of drives) mkdirSync(drive)
  const slowDrives = hasSlowDrives ? slowDrivesOn(drives) : []
  const certificates = join(dir, 'certificates')
  if (certificate !== undefined) install(certificate, certificates)
  const scheme = certificate === undefined ? 'http' : 'https'
  const places =
    hosts.length === 1 ? drives : drives.map((drive, i) => `${scheme}://${hosts[i]!.address}:${port}${drive}`)
  const servers = hosts.map((host) =>
    spawnPeer(
      host.command(binary, [
        'server',
        '--quiet',
        '--certs-dir',
        certificates,
        '--address',
        `${host.address}:${port}`,
        ...places,
      ]),
      dir,
      { ...minioEnvironment(PEER_CREDENTIALS), MINIO_STORAGE_CLASS_STANDARD: 'EC:2' },
    ),
  )
  const pids = servers.map(({ pid }) => pid)
  const target: Target = {
    name: 'MinIO',
    host: hosts[0]!.address,
    port,
    credentials: PEER_CREDENTIALS,
    certificate,
    pid: () => pids[0]!,
    processes: () => pids,
    folders: drives,
    cpu: () => ({ server: pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0), database: 0 }),
    ...(hosts.length === 1 ? {} : { network: () => networkOf(pids) }),
    async stop() {
      await Promise.all(servers.map((server) => server.kill()))
      for (const drive of slowDrives) drive.remove()
      rmSync(dir, { recursive: true, force: true })
    },
  }
  try {
    await untilAllDrivesWrite(target, drives, () => readFileSync(join(dir, 'log'), 'utf8').slice(-3000))
  } catch (error) {
    await target.stop()
    throw error
  }
  return target
}

function install({ certFile, keyFile }: Certificate, folder: string): void {
  mkdirSync(join(folder, 'CAs'), { recursive: true })
  copyFileSync(certFile, join(folder, 'public.crt'))
  copyFileSync(keyFile, join(folder, 'private.key'))
  copyFileSync(certFile, join(folder, 'CAs', 'bench.crt'))
}

/** MinIO answers as soon as it has a quorum. With fewer than six drives it would do less work than Anvil. */
async function untilAllDrivesWrite(target: Target, drives: readonly string[], log: () => string): Promise<void> {
  const client = new S3Client(connectionTo(target), undefined, { attempts: 1, silentMs: 10_000 })
  const options = { timeoutMs: START_TIMEOUT_MS, everyMs: 200, detail: log }
  try {
    await until('MinIO answers', () => client.text({ method: 'GET' }), options)
    await until('MinIO makes a bucket', () => client.text({ method: 'PUT', bucket: PROBE.bucket }), options)
    await until(
      'MinIO writes to all drives',
      async () => {
        await client.text({ method: 'PUT', ...PROBE, body: 'probe' })
        return drives.every((drive) => existsSync(join(drive, PROBE.bucket, PROBE.key, 'xl.meta')))
      },
      options,
    )
  } finally {
    client.close()
  }
}
