/** mc, MinIO's client. It is only run here, never linked: its licence is the AGPL. */
import fs from 'node:fs/promises'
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

export const mc: Scenario[] = [
  { name: 'mirror, diff, cp, mv, find', run: trees },
  { name: 'pipe, cat, tags, share', run: objects },
  { name: 'versions, undo, locks', run: versions },
  { name: 'anonymous, ilm, encrypt', run: settings },
]

async function trees(context: Context): Promise<void> {
  const { folder, bucket } = context
  await run(context, 'mb', `anvil/${bucket}`)
  await sampleTree(`${folder}/in`)
  await run(context, 'mirror', `${folder}/in`, `anvil/${bucket}/tree`)
  assertEqual(await run(context, 'diff', `${folder}/in`, `anvil/${bucket}/tree`), '', 'differences after mirror')
  await run(context, 'cp', '--recursive', `anvil/${bucket}/tree/`, `anvil/${bucket}/copy/`)
  await run(context, 'mv', '--recursive', `anvil/${bucket}/copy/`, `${folder}/out/`)
  await assertSameTree(`${folder}/out`, `${folder}/in`)
  assertEqual(
    (await run(context, 'find', `anvil/${bucket}`, '--name', 'multipart.bin')).trim(),
    `anvil/${bucket}/tree/big/multipart.bin`,
    'found',
  )
  await run(context, 'rb', '--force', `anvil/${bucket}`)
}

async function objects(context: Context): Promise<void> {
  const { folder, bucket } = context
  const object = `anvil/${bucket}/a b/ü+`
  await run(context, 'mb', `anvil/${bucket}`)
  await randomFile(`${folder}/in`, 40 * MIB + 1)
  await run(context, 'put', '--part-size', '16MiB', `${folder}/in`, object)
  await run(context, 'get', object, `${folder}/out`)
  await assertSameFile(`${folder}/out`, `${folder}/in`)
  await fs.writeFile(`${folder}/text`, 'first\nsecond\n')
  await context.run(
    'sh',
    ['-c', `"$0" --config-dir "$1" pipe --quiet "$2" < "$1/text"`, context.program('minio-mc'), folder, object],
    alias(context),
  )
  assertEqual(await run(context, 'cat', '--offset', '6', object), 'second\n', 'cat from an offset')
  await run(context, 'tag', 'set', object, 'a=1&b=2')
  assertEqual(
    (JSON.parse(await run(context, 'tag', 'list', '--json', object)) as { tagset: object }).tagset,
    { a: '1', b: '2' },
    'tags',
  )
  const { share } = JSON.parse(await run(context, 'share', 'download', '--json', object)) as { share: string }
  assertEqual(await (await fetch(share)).text(), 'first\nsecond\n', 'what is behind the shared URL')
}

async function versions(context: Context): Promise<void> {
  const { folder, bucket } = context
  const object = `anvil/${bucket}/a`
  await run(context, 'mb', '--with-lock', `anvil/${bucket}`)
  for (const text of ['one', 'two']) {
    await fs.writeFile(`${folder}/in`, text)
    await run(context, 'cp', `${folder}/in`, object)
  }
  await run(context, 'rm', object)
  assertEqual((await run(context, 'ls', '--versions', `anvil/${bucket}`)).trim().split('\n').length, 3, 'versions')
  await run(context, 'undo', object)
  assertEqual(await run(context, 'cat', object), 'two', 'the version that is back')
  await run(context, 'legalhold', 'set', object)
  await run(context, 'retention', 'set', 'governance', '1d', object)
  const removeAll = (): Promise<string> =>
    run(context, 'rm', '--recursive', '--force', '--versions', '--bypass', `anvil/${bucket}`)
  if (
    await removeAll().then(
      () => true,
      () => false,
    )
  )
    throw new Error('mc removed a version under legal hold')
  await run(context, 'legalhold', 'clear', object)
  await removeAll()
  await run(context, 'rb', `anvil/${bucket}`)
}

async function settings(context: Context): Promise<void> {
  const { bucket, target } = context
  await run(context, 'mb', `anvil/${bucket}`)
  await run(context, 'anonymous', 'set', 'download', `anvil/${bucket}`)
  assertEqual((await fetch(`${target.endpoint}/${bucket}`)).status, 200, 'status of an anonymous listing')
  await run(context, 'anonymous', 'set', 'none', `anvil/${bucket}`)
  assertEqual((await fetch(`${target.endpoint}/${bucket}`)).status, 403, 'status of an anonymous listing afterwards')
  await run(context, 'ilm', 'rule', 'add', '--expire-days', '3', '--prefix', 'logs/', `anvil/${bucket}`)
  const { Rules: rules } = JSON.parse(await run(context, 'ilm', 'rule', 'export', `anvil/${bucket}`)) as {
    Rules: { Expiration: object }[]
  }
  assertEqual(
    rules.map(({ Expiration }) => Expiration),
    [{ Days: 3 }],
    'lifecycle rules',
  )
  await run(context, 'encrypt', 'set', 'sse-s3', `anvil/${bucket}`)
  assertEqual((await run(context, 'encrypt', 'info', `anvil/${bucket}`)).includes('sse-s3'), true, 'default encryption')
  await run(context, 'ready', 'anvil')
}

const run = (context: Context, ...args: string[]): Promise<string> =>
  context.run(
    context.program('minio-mc'),
    ['--config-dir', context.folder, '--no-color', '--quiet', ...args],
    alias(context),
  )

function alias({ target }: Context): Record<string, string> {
  const url = new URL(target.endpoint)
  return { MC_HOST_anvil: `${url.protocol}//${target.accessKey}:${target.secretKey}@${url.host}` }
}
