/** JuiceFS: `objbench` tries everything that its file system needs of an object store. */
import { type Context, type Scenario } from './context.ts'

export const juicefs: Scenario[] = [{ name: 'objbench', run: objbench }]

/** As on AWS, a range behind the end of an object is an error. */
const LIKE_AWS = 'get partial object'

async function objbench(context: Context): Promise<void> {
  const { target, bucket } = context
  const report = await context.run(context.program('juicefs'), [
    'objbench',
    '--storage',
    's3',
    '--access-key',
    target.accessKey,
    '--secret-key',
    target.secretKey,
    '--big-object-size',
    '32',
    '--small-objects',
    '20',
    `${target.endpoint}/${bucket}`,
  ])
  const results = [...report.matchAll(/^\|\s*(?:basic|sync) \|\s*(.+?) \|\s*(.+?) \|$/gm)].map(
    ([, test, result]) => [test, result] as const,
  )
  if (results.length < 15) throw new Error(`no results:\n${report}`)
  const failed = results.filter(([test, result]) => result !== 'pass' && result !== 'not support' && test !== LIKE_AWS)
  if (failed.length > 0) throw new Error(failed.map(([test, result]) => `${test}: ${result}`).join('\n'))
}
