import assert from 'node:assert/strict'
import { test } from 'node:test'
import pg from 'pg'
import { isUnavailable } from './connection.ts'
import { PrimaryFinder, type Primary, type Server } from './primary.ts'

const servers = (name: string): Server[] => ['a', 'b', 'c'].map((host) => ({ host: `${name}-${host}`, port: 5432 }))
const on = (timeline: number, systemId = 'system'): Primary => ({ systemId, timeline })

test('the primary is found among standbys and dead servers: once for all connections, again after a loss', async () => {
  const [dead, standby, primary] = servers('one') as [Server, Server, Server]
  const finder = PrimaryFinder.of([dead, standby, primary])
  let asked = 0
  const ask = async (server: Server): Promise<Primary | null> => {
    asked++
    if (server === dead) throw new Error('refused')
    return server === standby ? null : on(1)
  }
  assert.deepEqual(await Promise.all([finder.find(ask), finder.find(ask)]), [primary, primary])
  assert.equal(asked, 3)
  finder.lost(new pg.Client(primary), ask)
  assert.equal(await finder.find(async (server) => (server === standby ? on(2) : null)), standby)
})

test('an earlier timeline is refused, unless the servers were set up anew', async () => {
  const all = servers('three')
  const finder = PrimaryFinder.of(all)
  const findAgain = (primary: Primary): Promise<Server> => {
    const ask = async (server: Server): Promise<Primary | null> => (server === all[0] ? primary : null)
    finder.lost(new pg.Client(all[0]), ask)
    return finder.find(ask)
  }
  await findAgain(on(3))
  await assert.rejects(findAgain(on(1)), /is an earlier primary/)
  assert.equal(await findAgain(on(1, 'new system')), all[0])
  await assert.rejects(findAgain(on(2)), /is an earlier primary/)
})

test('without a primary, the database is away for now; a wrong password is an error of its own', async () => {
  const finder = PrimaryFinder.of(servers('two'))
  await assert.rejects(
    finder.find(async () => null),
    (error: Error) => isUnavailable(error) && /two-a:5432: is a standby; two-b/.test(error.message),
  )
  const refusal = Object.assign(new pg.DatabaseError('no such user', 0, 'error'), { code: '28P01' })
  await assert.rejects(
    finder.find(async ({ host }) => {
      if (host === 'two-b') throw refusal
      return null
    }),
    refusal,
  )
})
