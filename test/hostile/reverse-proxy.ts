/** Starts nginx or HAProxy with the configuration of docs/operate/proxies.md, in front of a port of this machine. */
import { spawn } from 'node:child_process'
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'

export type ProxyKind = 'nginx' | 'haproxy'

export interface ReverseProxy {
  port: number
  /** Targets of the requests that the proxy has logged. */
  seen(): string[]
  stop(): Promise<void>
}

const docs = path.resolve(import.meta.dirname, '../../docs/operate/proxies.md')

/** On Debian both are in /usr/sbin, which is not on every PATH. */
export const installedProxy = (kind: ProxyKind): string | undefined =>
  [...(process.env['PATH'] ?? '').split(':'), '/usr/sbin']
    .map((folder) => path.join(folder, kind))
    .find((file) => existsSync(file))

export async function startProxy(kind: ProxyKind, anvilPort: number): Promise<ReverseProxy> {
  const folder = mkdtempSync(path.join(tmpdir(), `anvil-${kind}-`))
  const port = await freePort()
  const documented = new RegExp(`^\`\`\`${kind}\n(.*?)^\`\`\``, 'ms')
    .exec(readFileSync(docs, 'utf8'))![1]!
    .replaceAll('127.0.0.1:9000', `127.0.0.1:${anvilPort}`)
    .replace(/(listen |bind :)80\b/, kind === 'nginx' ? `listen 127.0.0.1:${port}` : `bind 127.0.0.1:${port}`)
  const { config, args } = (kind === 'nginx' ? aroundNginx : aroundHaproxy)(folder, documented)
  const file = path.join(folder, 'proxy.conf')
  writeFileSync(file, config)

  // The log is a file because nginx opens /dev/stdout again, which does not work with a pipe of Node.
  const log = openSync(path.join(folder, 'log'), 'a+')
  const output = (): string => readFileSync(path.join(folder, 'log'), 'latin1')
  const child = spawn(installedProxy(kind)!, [...args, file], { stdio: ['ignore', log, log] })
  closeSync(log)
  const exited = new Promise<void>((resolve) => child.once('exit', () => resolve()))
  await until(
    `${kind} listens`,
    () =>
      new Promise((resolve, reject) => {
        const socket = connect(port, '127.0.0.1', () => resolve(socket.destroy()))
        socket.once('error', reject)
      }),
    { detail: output },
  )
  return {
    port,
    seen: () =>
      output()
        .split('\n')
        .flatMap((line) => /^seen (.*)$/.exec(line)?.[1] ?? []),
    async stop() {
      child.kill('SIGTERM')
      await exited
      rmSync(folder, { recursive: true })
    },
  }
}

const aroundNginx = (folder: string, documented: string): { config: string; args: string[] } => ({
  args: ['-p', folder, '-e', 'stderr', '-c'],
  config: `daemon off;
worker_processes 1;
pid nginx.pid;
${process.getuid?.() === 0 ? 'user root;' : ''}
events {}
http {
  log_format seen 'seen $request_uri';
  access_log /dev/stdout seen;
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${name};`).join(' ')}
  ${documented}
}
`,
})

const aroundHaproxy = (_folder: string, documented: string): { config: string; args: string[] } => ({
  args: ['-db', '-f'],
  config: `global
    log stdout format raw local0
${documented.replace('mode http', 'mode http\n    log global\n    log-format "seen %HU"')}`,
})
