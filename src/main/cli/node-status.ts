/** Asks the node that runs on this host, over its admin socket. */
import { adminSocketPath } from '../node/admin-socket-path.ts'
import { AdminError } from '../../shared/admin-error.ts'
import { http } from '../../shared/s3/light-http.ts'

/** No process listens on the admin socket. */
export class NoNodeError extends AdminError {}

/**
 * Sends a request to the admin socket of the node, and returns the parsed JSON response.
 * @throws AdminError if no node runs on this state folder, or if it answers with an error
 */
export function askNode(
  stateDir: string,
  method: 'GET' | 'POST',
  path: string,
  timeoutMs?: number,
  sent?: unknown,
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const call = http.request({ socketPath: adminSocketPath(stateDir), method, path }, (response) => {
      const chunks: Buffer[] = []
      response.on('data', (chunk: Buffer) => chunks.push(chunk))
      response.on('error', reject)
      response.on('end', () => {
        const body = JSON.parse(Buffer.concat(chunks).toString()) as { error?: string }
        if (response.statusCode === 200) resolve(body)
        else reject(new AdminError(body.error ?? `the node answered ${response.statusCode}`))
      })
    })
    call.on('error', ({ code, message }: NodeJS.ErrnoException) => {
      const Failure = code === 'ENOENT' || code === 'ECONNREFUSED' ? NoNodeError : AdminError
      reject(new Failure(`no node runs on ${stateDir} (ANVIL_STATE_DIR): ${message}`))
    })
    if (timeoutMs !== undefined)
      call.setTimeout(timeoutMs, () => call.destroy(new Error(`no answer within ${timeoutMs} ms`)))
    call.end(sent === undefined ? undefined : JSON.stringify(sent))
  })
}
