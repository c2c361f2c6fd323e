/** Runs every way to make one object from another, and compares each attribute with docs/reference/copies.md. */
// @set safety
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, before, describe, test } from 'node:test'
import { NodeProcess } from '../../support/node-process.ts'
import {
  ATTRIBUTES,
  KMS_KEY,
  look,
  type Sample,
  SAMPLE_NAMES,
  type Seen,
  send,
  writeSample,
} from './carried/samples.ts'
import { COLD, type Way, WAYS } from './carried/ways.ts'

const page = readFileSync(new URL('../../../docs/reference/copies.md', import.meta.url), 'utf8')
const [[, ...columns] = [], , ...rows] = /^\|.*?\n\n/ms
  .exec(page)![0]
  .trim()
  .split('\n')
  .map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.replaceAll('`', '').trim()),
  )

test('the table has every way and every attribute', () => {
  assert.deepEqual(columns, [...new Set(WAYS.map(({ name }) => name))])
  assert.deepEqual(
    rows.map(([name]) => name),
    Object.keys(ATTRIBUTES),
  )
  for (const [, ...cells] of rows) assert.match(cells.join(), /^((yes|no|–|shared|versioned|unversioned)(,|$))+$/)
})

/** The cells of a way's column, as they hold for one run. */
function promised({ name, condition }: Way): Record<string, string> {
  return Object.fromEntries(
    rows.map(([attribute, ...cells]) => {
      const cell = cells[columns.indexOf(name)]!
      if (condition === 'unversioned' && /^(retention|legal hold|version id)$/.test(attribute!)) return [attribute, '–']
      if (cell === 'versioned') return [attribute, condition === 'unversioned' ? 'no' : 'yes']
      return [attribute, cell === condition ? 'yes' : cell === 'shared' || cell === 'unversioned' ? 'no' : cell]
    }),
  )
}

type Samples = Map<Sample, Seen>

/** An attribute that is kept only in part gets several words. */
function observed(sources: Samples, copies: Samples): Record<string, string> {
  return Object.fromEntries(
    Object.entries(ATTRIBUTES).map(([name, { samples, of }]) => {
      const words = samples.flatMap((sample) =>
        of(sources.get(sample)!).map((value, at) => {
          if (value === undefined) return '–'
          const copied = of(copies.get(sample)!)[at]
          // Without versions, an import learns the time from a header, which has only seconds.
          return copied === value || (typeof value === 'number' && copied === value - (value % 1000)) ? 'yes' : 'no'
        }),
      )
      return [name, [...new Set(words)].join()]
    }),
  )
}

describe('each way carries what the table says', { concurrency: true }, () => {
  let node: NodeProcess
  let other: NodeProcess
  before(async () => {
    ;[node, other] = await Promise.all([NodeProcess.started(), NodeProcess.started()])
    await Promise.all([
      node.admin('class', 'set', COLD, '--code', 'auto'),
      ...[node, other].map((one) => one.admin('kms-key', 'create', '--name', KMS_KEY)),
    ])
  })
  after(() => Promise.all([node?.dispose(), other?.dispose()]))

  for (const [at, way] of WAYS.entries()) {
    test(`${way.name}${way.condition === undefined ? '' : `, ${way.condition}`}`, async () => {
      const hasLock = way.condition !== 'unversioned'
      const headers = { 'x-amz-object-ownership': 'ObjectWriter', 'x-amz-bucket-object-lock-enabled': String(hasLock) }
      const createBucket = async (on: NodeProcess, name: string): Promise<void> =>
        void (await send(on, { method: 'PUT', path: `/${name}`, headers }))
      const [sources, copies]: [Samples, Samples] = [new Map(), new Map()]
      const from = { node, bucket: `way-${at}`, prefix: `way-${at}/` }
      await createBucket(node, from.bucket)
      const to = await way.run({
        from,
        other,
        createBucket,
        async write(folder) {
          for (const sample of SAMPLE_NAMES) {
            await writeSample(folder, sample, hasLock)
            sources.set(sample, await look(folder, sample))
          }
        },
      })
      for (const sample of SAMPLE_NAMES) copies.set(sample, await look(to, sample))
      assert.deepEqual(observed(sources, copies), promised(way))
    })
  }
})
