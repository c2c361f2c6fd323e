/** OpenTofu with Terraform's AWS provider, which calls S3, S3 Control, IAM and STS. */
import { once } from 'node:events'
import fs from 'node:fs/promises'
import http from 'node:http'
import https from 'node:https'
import type { AddressInfo } from 'node:net'
import path from 'node:path'
import { assertEqual, type Context, type Scenario } from './context.ts'

export const opentofu: Scenario[] = [{ name: 'a bucket and its users: apply, change, plan, destroy', run: manage }]

async function manage(context: Context): Promise<void> {
  await fs.copyFile(path.join(import.meta.dirname, 'opentofu', 'main.tf'), path.join(context.folder, 'main.tf'))
  const proxy = await proxyTo(context.target.endpoint)
  const env = {
    TF_VAR_endpoint: 'http://s3.test',
    TF_VAR_name: context.bucket,
    HTTP_PROXY: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
    TF_IN_AUTOMATION: '1',
  }
  const program = context.program('tofu')
  const tofu = (stage: string, command: string, ...args: string[]): Promise<string> =>
    context.run(program, [command, '-no-color', ...args], { ...env, TF_VAR_stage: stage })
  try {
    await tofu('test', 'init', `-plugin-dir=${path.join(path.dirname(program), '..', 'plugins')}`)
    await tofu('test', 'apply', '-auto-approve')
    const changed = await tofu('production', 'apply', '-auto-approve')
    // Only the tags of the bucket and the description of the role change.
    assertEqual(/Resources: (.*)\./.exec(changed)?.[1], '0 added, 2 changed, 0 destroyed', 'the second apply')
    // With this option, `plan` fails if there is anything left to change.
    await tofu('production', 'plan', '-detailed-exitcode')
    await tofu('production', 'destroy', '-auto-approve')
  } finally {
    proxy.close()
  }
}

/**
 * A proxy that sends the requests for all host names to one server. The provider puts the account in front of the host
 * name, and no DNS server knows these names.
 */
async function proxyTo(endpoint: string): Promise<http.Server> {
  const { request } = endpoint.startsWith('https:') ? https : http
  const proxy = http.createServer((incoming, answer) => {
    const { pathname, search } = new URL(incoming.url!)
    const onward = request(
      endpoint,
      { method: incoming.method, path: pathname + search, headers: incoming.headers },
      (response) => {
        answer.writeHead(response.statusCode!, response.headers)
        response.pipe(answer)
      },
    )
    onward.on('error', () => answer.destroy())
    incoming.pipe(onward)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  return proxy
}
