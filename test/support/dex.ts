/**
 * Dex, a real OpenID Connect provider, with one person: ann@example.org. docs/internals/development.md says how to get
 * it.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePort } from './ports.ts'
import { until } from './until.ts'

const PROGRAM = fileURLToPath(new URL('../../.cache/dex/dex', import.meta.url))

/** Why Dex cannot run here; false: it can. For the option `skip` of a test. */
export const withoutDex = existsSync(PROGRAM) ? false : `there is no ${PROGRAM} (npm run test:install)`

/** bcrypt of `password`. */
const HASH = '$2a$10$2b2cU8CPhOTaGrs1HRQuAueS7JTT5ZHsHSzYiFPm1leZck7Mc8T4W'

export class Dex {
  readonly issuer: string
  readonly #folder: string
  readonly #process: ChildProcess

  private constructor(issuer: string, folder: string, process: ChildProcess) {
    this.issuer = issuer
    this.#folder = folder
    this.#process = process
  }

  static async started({
    client,
    secret,
    returnTo,
  }: {
    client: string
    secret: string
    returnTo: string
  }): Promise<Dex> {
    const port = await freePort()
    const issuer = `http://127.0.0.1:${port}/dex`
    const folder = mkdtempSync(join(tmpdir(), 'anvil-dex-'))
    const config = join(folder, 'config.json')
    writeFileSync(
      config,
      JSON.stringify({
        issuer,
        storage: { type: 'memory' },
        web: { http: `127.0.0.1:${port}` },
        oauth2: { skipApprovalScreen: true },
        enablePasswordDB: true,
        staticClients: [{ id: client, secret, name: 'Anvil', redirectURIs: [returnTo] }],
        staticPasswords: [{ email: 'ann@example.org', hash: HASH, username: 'ann', userID: '1' }],
      }),
    )
    const child = spawn(PROGRAM, ['serve', config], { stdio: 'ignore' })
    process.once('exit', () => child.kill('SIGKILL'))
    await until('Dex answers', async () => (await fetch(`${issuer}/.well-known/openid-configuration`)).ok)
    return new Dex(issuer, folder, child)
  }

  /**
   * Follows the pages of Dex as a browser does, and types the password. Returns where Dex sends the browser at the end.
   */
  async signIn(url: string): Promise<string> {
    let next = url
    for (let page = 0; next.startsWith(this.issuer); page++) {
      if (page > 10) throw new Error(`Dex does not come to an end: ${next}`)
      let answer = await fetch(next, { redirect: 'manual' })
      const action =
        answer.status === 200 ? /<form method="post" action="([^"]+)"/.exec(await answer.text())?.[1] : undefined
      if (action !== undefined) {
        answer = await fetch(new URL(action.replaceAll('&amp;', '&'), next), {
          method: 'POST',
          redirect: 'manual',
          body: new URLSearchParams({ login: 'ann@example.org', password: 'password' }),
        })
      }
      const location = answer.headers.get('location')
      if (location === null) throw new Error(`Dex answered ${answer.status} at ${next}`)
      next = new URL(location, next).href
    }
    return next
  }

  async stop(): Promise<void> {
    this.#process.kill()
    await once(this.#process, 'exit')
    rmSync(this.#folder, { recursive: true })
  }
}
