import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { run } from '../test/hosts/commands.ts'
import type { NodeHost } from '../test/support/node-process.ts'
import type { Certificate } from './target.ts'

/** One certificate for the addresses of all hosts. */
export async function certificateFor(hosts: readonly NodeHost[]): Promise<Certificate> {
  const dir = mkdtempSync(join(tmpdir(), 'anvil-bench-tls-'))
  process.once('exit', () => rmSync(dir, { recursive: true }))
  const [certFile, keyFile] = [join(dir, 'cert.pem'), join(dir, 'key.pem')]
  await run('openssl', [
    ...'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=bench'.split(' '),
    ...['-addext', `subjectAltName=${hosts.map(({ address }) => `IP:${address}`).join()}`],
    ...['-keyout', keyFile, '-out', certFile],
  ])
  return { certFile, keyFile }
}
