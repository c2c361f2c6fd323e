/** A minute of `npm run histories`. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { runHistories } from '../histories/campaign.ts'

it('every history of random operations through three nodes is one that the model allows', async () => {
  const { findings, counts } = await runHistories(1, 60)
  assert.equal(findings.length, 0, findings.join('\n\n'))
  const kinds = [
    'put',
    'append',
    'copy',
    'copyPart',
    'complete',
    'rename',
    'tag',
    'retain',
    'hold',
    'delete',
    'versioning',
    'get',
    'expiry',
  ]
  assert.deepEqual(
    kinds.filter((kind) => !counts.has(`${kind} done`)),
    [],
    'these never took place',
  )
})
