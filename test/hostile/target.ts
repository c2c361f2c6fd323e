/**
 * The node that gets all hostile requests. It has every kind of secret, also a database password, so that the tests can
 * search for them. All answers are remembered for that.
 */
import { randomBytes } from 'node:crypto'
import { Client, type QueryResultRow } from 'pg'
import { NodeProcess } from '../support/node-process.ts'
import { freePort } from '../support/ports.ts'
import { startPostgres, type TestPostgres } from '../support/postgres.ts'
import { rawRequest, signedRequest, type RawAnswer, type RawRequest, type SignedRequest } from '../support/raw-http.ts'
import { RawSocket, type RawAnswer as WireAnswer } from '../support/raw-socket.ts'
import type { Credentials } from '../support/sigv4.ts'

const newSecret = (): string => randomBytes(32).toString('hex')

export class Target {
  readonly node: NodeProcess
  /** Heads and bodies of all answers. */
  readonly answers: string[] = []
  /** Every secret of the node, with a name for it. */
  readonly secrets: Map<string, string>
  readonly #postgres: TestPostgres

  private constructor(node: NodeProcess, postgres: TestPostgres, secrets: Map<string, string>) {
    this.node = node
    this.#postgres = postgres
    this.secrets = secrets
  }

  static async started(): Promise<Target> {
    const [jwt, encryption, cluster, password] = [newSecret(), newSecret(), newSecret(), newSecret()]
    const postgres = await startPostgres({ tcp: { port: await freePort(), user: 'anvil', password } })
    const { port, user } = postgres.config
    const url = (database: string): string => `postgres://${user}:${password}@127.0.0.1:${port}/${database}`
    for (const database of ['anvil_global', 'anvil_regional']) await postgres.database(database)
    const node = await NodeProcess.started({
      env: {
        GLOBAL_DATABASE_URL: url('anvil_global'),
        REGIONAL_DATABASE_URL: url('anvil_regional'),
        REGION: 'us-east-1',
        JWT_SECRET: jwt,
        ANVIL_SECRET_ENCRYPTION_KEY: encryption,
        ANVIL_CLUSTER_SECRET: cluster,
        RUST_LOG: 'trace',
      },
    }).catch(async (error: unknown) => {
      await postgres.stop()
      throw error
    })
    return new Target(
      node,
      postgres,
      new Map([
        ['access secret', node.credentials.secretAccessKey],
        ['JWT_SECRET', jwt],
        ['encryption key', encryption],
        ['cluster secret', cluster],
        ['database password', password],
      ]),
    )
  }

  async dispose(): Promise<void> {
    await this.node.dispose()
    await this.#postgres.stop()
  }

  /** Sends a request with a valid signature, by default of the first app, which may do everything. */
  async signed(request: SignedRequest, credentials: Credentials = this.node.credentials): Promise<RawAnswer> {
    return this.#remember(await signedRequest(this.node.port, credentials, request))
  }

  async raw(request: RawRequest): Promise<RawAnswer> {
    return this.#remember(await rawRequest(this.node.port, request))
  }

  /** Sends exactly these bytes on a new connection. Status 0: it was closed without an answer. */
  async wire(...parts: (string | Uint8Array)[]): Promise<WireAnswer> {
    const socket = await RawSocket.open(this.node.port)
    const answer = await socket
      .send(...parts)
      .answer()
      .catch((): WireAnswer => ({ status: 0, headers: {}, body: '' }))
    socket.close()
    this.answers.push(JSON.stringify(answer.headers), answer.body)
    return answer
  }

  /** Makes an app with these grants. */
  async app(name: string, grants: readonly (readonly [action: string, resource: string])[]): Promise<Credentials> {
    const { accessKey, secretKey } = JSON.parse(await this.node.admin('app', 'create', '--name', name, '--json')) as {
      accessKey: string
      secretKey: string
    }
    for (const [action, resource] of grants)
      await this.node.admin('policy', 'grant', '--app', name, '--action', action, '--resource', resource)
    this.secrets.set(`access secret of ${name}`, secretKey)
    return { accessKeyId: accessKey, secretAccessKey: secretKey }
  }

  /** Queries the regional database. */
  async rows<Row extends QueryResultRow>(query: string, values: unknown[]): Promise<Row[]> {
    const client = new Client({ ...this.#postgres.config, database: 'anvil_regional' })
    await client.connect()
    try {
      return (await client.query<Row>(query, values)).rows
    } finally {
      await client.end()
    }
  }

  /** Kills Postgres and starts it again, while requests wait for it. */
  async restartPostgres(): Promise<void> {
    await this.#postgres.kill9()
    const waiting = this.signed({ method: 'GET', path: '/absent/a' })
    await this.#postgres.restart()
    await waiting
  }

  #remember(answer: RawAnswer): RawAnswer {
    this.answers.push(JSON.stringify(answer.headers), answer.text)
    return answer
  }
}
