import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseDatabaseUrl, urlsOfServers } from './database-url.ts'

test('a URL may name several servers', () => {
  const several = 'postgres://anvil:a%2Cb@db1,db2:5433,[::1]:5434/anvil?sslmode=require'
  assert.deepEqual(parseDatabaseUrl(several), { server: 'db1,db2:5433,[::1]:5434', database: 'anvil' })
  assert.deepEqual(
    urlsOfServers(several),
    ['db1', 'db2:5433', '[::1]:5434'].map((host) => `postgres://anvil:a%2Cb@${host}/anvil?sslmode=require`),
  )
  for (const one of [
    'postgres://anvil@db1/anvil',
    'postgres://anvil@/anvil?host=/run/a,b',
    'postgres://db1/anvil?options=a,b',
  ])
    assert.deepEqual(urlsOfServers(one), [one])
})

test('what names no server or no database is refused', () => {
  for (const text of [
    '',
    'db1',
    'mysql://db1/anvil',
    'postgres://db1',
    'postgres://db1,/anvil',
    'postgres://,db1/anvil',
    'postgres://db1:x,db2/anvil',
    'postgres://db1,db2/',
  ])
    assert.equal(parseDatabaseUrl(text), null, text)
})
