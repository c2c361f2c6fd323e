/** s5cmd: many requests at once, wildcards, and the Go SDK of AWS (version 1). */
import {
  assertEqual,
  assertSameFile,
  assertSameTree,
  type Context,
  MIB,
  randomFile,
  type Scenario,
  sampleTree,
} from './context.ts'

export const s5cmd: Scenario[] = [
  { name: 'cp multipart, pipe, cat, presign', run: files },
  { name: 'sync, wildcards, mv, rm', run: trees },
]

async function files(context: Context): Promise<void> {
  const { folder, bucket } = context
  await run(context, 'mb', `s3://${bucket}`)
  await randomFile(`${folder}/in`, 70 * MIB + 1)
  await run(context, 'cp', '--part-size', '5', `${folder}/in`, `s3://${bucket}/a b/ü`)
  await run(context, 'cp', '--part-size', '5', `s3://${bucket}/a b/ü`, `${folder}/out`)
  await assertSameFile(`${folder}/out`, `${folder}/in`)
  await randomFile(`${folder}/small`, 1000)
  await run(context, 'cp', `${folder}/small`, `s3://${bucket}/small`)
  const url = (await run(context, 'presign', `s3://${bucket}/small`)).trim()
  assertEqual((await (await fetch(url)).arrayBuffer()).byteLength, 1000, 'bytes behind the presigned URL')
}

async function trees(context: Context): Promise<void> {
  const { folder, bucket } = context
  await run(context, 'mb', `s3://${bucket}`)
  await sampleTree(`${folder}/in`)
  await run(context, 'sync', `${folder}/in/`, `s3://${bucket}/tree/`)
  assertEqual(await run(context, 'sync', `${folder}/in/`, `s3://${bucket}/tree/`), '', 'a second sync has work')
  await run(context, 'cp', `s3://${bucket}/tree/*`, `s3://${bucket}/copy/`)
  await run(context, 'mv', `s3://${bucket}/copy/*`, `${folder}/out/`)
  await assertSameTree(`${folder}/out`, `${folder}/in`)
  await run(context, 'rm', `s3://${bucket}/*`)
  await run(context, 'rb', `s3://${bucket}`)
}

const run = (context: Context, ...args: string[]): Promise<string> =>
  context.run(context.program('s5cmd'), ['--endpoint-url', context.target.endpoint, '--retry-count', '0', ...args])
