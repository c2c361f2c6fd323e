/** Wrong attempts to sign in, as the nodes of a cluster count them in the global database. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { attemptsInDatabase } from '../../../src/main/directory/wrong-attempts.ts'
import { openGlobalPool } from '../../../src/main/directory/global-pool.ts'
import { atEnd, quiet } from '../postgres/rig.ts'
import { directoryRig } from './rig.ts'

test('several nodes together allow no more wrong attempts than one', async (t) => {
  const { database, admin } = await directoryRig(t)
  const nodes = Array.from({ length: 3 }, () => {
    const pool = openGlobalPool(database, { logger: quiet })
    atEnd(t, () => pool.close())
    return attemptsInDatabase(pool)
  })
  const allowance = { free: 10, everyMs: 600_000 }
  const takeAll = async (name: string): Promise<number[]> =>
    (await Promise.all(Array.from({ length: 60 }, (_, i) => nodes[i % 3]!.take(name, allowance)))).filter(
      (waitMs) => waitMs > 0,
    )
  const waits = await takeAll('ann')
  assert.equal(waits.length, 50)
  assert.ok(waits.every((waitMs) => waitMs <= 600_000))
  assert.equal((await takeAll('bob')).length, 50)
  // A successful attempt does not count.
  await nodes[0]!.giveBack('ann', allowance)
  assert.deepEqual([await nodes[1]!.take('ann', allowance), (await nodes[2]!.take('ann', allowance)) > 0], [0, true])
  // After a while, one more is allowed.
  await admin((client) => client.query("UPDATE wrong_attempts SET ends_at = ends_at - interval '10 minutes'"))
  assert.deepEqual([await nodes[2]!.take('ann', allowance), (await nodes[0]!.take('ann', allowance)) > 0], [0, true])
  // Invented names cannot fill the table, and it has none of the passwords that people type into the wrong field.
  const { rows } = await admin((client) => client.query<{ slot: number }>('SELECT * FROM wrong_attempts'))
  assert.deepEqual(
    [rows.length, rows.every(({ slot }) => slot < 65_536), Object.keys(rows[0]!)],
    [2, true, ['slot', 'ends_at']],
  )
})
