/** Runs the programs in `sdks/` against both servers. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { copyFile, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { differencesOf, type Outcome } from './outcomes.ts'
import { CACHE, type Pair, type Server } from './pair.ts'

const run = promisify(execFile)
const source = (name: string): string => join(import.meta.dirname, 'sdks', name)
const GO_MODULE = join(CACHE, 'minio-go')

/** For each SDK, the path that shows that it is installed, and the command that runs its program. */
export const SDKS = {
  python: { needs: join(CACHE, 'minio-py'), command: [join(CACHE, 'minio-py/bin/python'), source('calls.py')] },
  boto3: { needs: join(CACHE, 'boto3'), command: [join(CACHE, 'boto3/bin/python'), source('boto3_calls.py')] },
  javascript: { needs: join(CACHE, 'minio-js/node_modules/minio'), command: [process.execPath, source('calls.cjs')] },
  java: {
    needs: join(CACHE, 'minio-java/minio-8.5.17-all.jar'),
    command: ['java', '-cp', join(CACHE, 'minio-java/minio-8.5.17-all.jar'), source('Calls.java')],
  },
  go: { needs: join(GO_MODULE, 'calls'), command: [join(GO_MODULE, 'calls')] },
}

export async function buildGoProgram(): Promise<void> {
  await mkdir(GO_MODULE, { recursive: true })
  await writeFile(join(GO_MODULE, 'go.mod'), 'module comparison\n\nrequire github.com/minio/minio-go/v7 v7.4.1\n')
  await copyFile(source('calls.go'), join(GO_MODULE, 'main.go'))
  await run('go', ['build', '-mod=mod', '-buildvcs=false', '-o', 'calls', '.'], { cwd: GO_MODULE })
}

export async function compareSdk(pair: Pair, sdk: keyof typeof SDKS): Promise<string[]> {
  // MinIO has a KMS key of this name (pair.ts).
  if (sdk === 'boto3') await pair.node.admin('kms-key', 'create', '--name', 'test')
  return differencesOf(sdk, ...(await pair.both((server) => outcomesOf(sdk, server))))
}

async function outcomesOf(sdk: keyof typeof SDKS, { port, credentials, dir }: Server): Promise<Outcome[]> {
  const [program, ...args] = SDKS[sdk].command
  const cwd = join(dir, sdk)
  await mkdir(cwd, { recursive: true })
  const env = {
    PATH: process.env['PATH'],
    NODE_PATH: join(CACHE, 'minio-js/node_modules'),
    HOME: cwd,
    AWS_EC2_METADATA_DISABLED: 'true',
  }
  const server = [String(port), credentials.accessKeyId, credentials.secretAccessKey]
  const { stdout } = await run(program!, [...args, ...server], { cwd, env, timeout: 300_000, maxBuffer: 16 << 20 })
  const [{ methods }, ...outcomes] = JSON.parse(`[${stdout.trim().replaceAll('\n', ',')}]`) as [
    { methods: string[] },
    ...Outcome[],
  ]
  const called = new Set(outcomes.map(({ name }) => name.split(':')[0]))
  assert.deepEqual(
    methods.filter((method) => !called.has(method)),
    [],
    `methods of ${sdk} that are not called`,
  )
  return outcomes
}
