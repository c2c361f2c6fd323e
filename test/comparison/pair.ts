/** A real MinIO and a node of Anvil, with the same root user. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { MC, Program, withoutMc } from '../support/minio-clients.ts'
import { NodeProcess } from '../support/node-process.ts'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'

export const CACHE = join(import.meta.dirname, '../../.cache')
const MINIO = join(CACHE, 'peers/minio/bin/minio')
export const withoutMinio = withoutMc || (!existsSync(MINIO) && 'MinIO is not installed: npm run test:install')

/** What the image sets when it finds MinIO's variables (docker/entrypoint). */
const LIKE_MINIO = {
  ANVIL_IGNORE_ACLS: 'true',
  ANVIL_SIGNATURE_V2: 'true',
  ANVIL_DUMMY_ROLES: 'true',
  ANVIL_LIST_MILLISECONDS: 'true',
  ANVIL_OPTIONAL_DIGESTS: 'true',
  ANVIL_CORS_ORIGINS: '*',
}

export interface Server {
  name: 'MinIO' | 'Anvil'
  port: number
  endpoint: string
  credentials: NodeProcess['credentials']
  /** A folder for the files of its clients. */
  dir: string
}

export interface Pair extends AsyncDisposable {
  node: NodeProcess
  minio: Server & { log(): string }
  /** Makes the same calls to both servers, and returns the results of MinIO and of Anvil. */
  both<T>(calls: (server: Server) => Promise<T>): Promise<[T, T]>
}

export async function startPair(settings: Record<string, string> = {}): Promise<Pair> {
  const env = { ...LIKE_MINIO, ...settings }
  const node = await NodeProcess.started({ env })
  const { credentials } = node
  const port = await freePort()
  const minio = new Program(MINIO, ['server', join(node.dir, 'minio'), '--address', `127.0.0.1:${port}`], {
    HOME: node.dir,
    MINIO_UPDATE: 'off',
    MINIO_BROWSER: 'off',
    MINIO_ROOT_USER: credentials.accessKeyId,
    MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
    MINIO_API_CORS_ALLOW_ORIGIN: env.ANVIL_CORS_ORIGINS,
    MINIO_KMS_SECRET_KEY: `test:${Buffer.alloc(32).toString('base64')}`,
  })
  const stop = async (): Promise<void> => {
    minio[Symbol.dispose]()
    await minio.exit
    await node.dispose()
  }
  const server = (name: Server['name'], port: number): Server => ({
    name,
    port,
    endpoint: `http://127.0.0.1:${port}`,
    credentials,
    dir: join(node.dir, `clients of ${name}`),
  })
  const [theirs, ours] = [server('MinIO', port), server('Anvil', node.port)]
  const isReady = async (): Promise<boolean> => (await fetch(`${theirs.endpoint}/minio/health/cluster`)).ok
  try {
    await until('MinIO is ready', isReady, { detail: () => minio.printed, timeoutMs: 120_000 })
  } catch (error) {
    await stop()
    throw error
  }
  return {
    node,
    minio: { ...theirs, log: () => minio.printed },
    both: (calls) => Promise.all([calls(theirs), calls(ours)]),
    [Symbol.asyncDispose]: stop,
  }
}

/** The environment in which `mc` has the alias `s` for the root user, and one for each of `users`. */
export function mcEnvironment({ endpoint, credentials, dir }: Server, ...users: string[]): Record<string, string> {
  const host = (key: string, secret: string): string => endpoint.replace('//', `//${key}:${secret}@`)
  return {
    PATH: `${join(MC, '..')}:${process.env['PATH']}`,
    HOME: dir,
    MC_CONFIG_DIR: join(dir, 'mc'),
    MC_UPDATE: 'off',
    MC_HOST_s: host(credentials.accessKeyId, credentials.secretAccessKey),
    ...Object.fromEntries(users.map((user) => [`MC_HOST_${user}`, host(user, `secret-of-${user}`)])),
  }
}
