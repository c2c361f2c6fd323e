import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import net, { type AddressInfo, type Socket } from 'node:net'
import { test } from 'node:test'
import { clientNetwork } from '../../../shared/client-network.ts'
import { countConnections } from './connection-counts.ts'
import { Proxies } from './proxies.ts'

test('all IPv6 addresses of a /64 are one client; an IPv4 address is the same client on IPv4 and IPv6 sockets', () => {
  assert.equal(clientNetwork('192.0.2.7'), '192.0.2.7')
  for (const address of ['0000:0000:0000:0000:0000:ffff:c000:0207', '::ffff:192.0.2.7', '::ffff:c000:207'])
    assert.equal(clientNetwork(address), '192.0.2.7')
  for (const address of ['2001:0db8:0000:0001:0000:0000:0000:0001', '2001:db8:0:1::2', '2001:db8:0:1:ffff::'])
    assert.equal(clientNetwork(address), '2001:db8:0:1')
  assert.equal(clientNetwork('::1'), '0:0:0:0')
})

test('the connections of each client are counted from the tables of the kernel', async () => {
  const server = net.createServer().listen({ host: '::', port: 0 })
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const clients = ['127.0.0.2', '127.0.0.2', '127.0.0.3'].map((localAddress): Socket =>
    net.connect({ host: '127.0.0.1', port, localAddress }),
  )
  await Promise.all(clients.map((client) => once(client, 'connect')))
  const counts = new Map<string, number>()
  for (const table of ['tcp', 'tcp6'])
    countConnections(await readFile(`/proc/self/net/${table}`, 'latin1'), port, counts)
  for (const client of clients) client.destroy()
  server.close()
  assert.deepEqual([...counts].sort(), [
    ['127.0.0.2', 2],
    ['127.0.0.3', 1],
  ])
})

test('behind a trusted proxy the client is the last forwarded address that is no proxy; nobody else can choose an address', () => {
  const proxies = new Proxies(['10.0.0.0/8', '2001:db8::/32'])
  assert.equal(proxies.client('10.0.0.1', '198.51.100.1, 203.0.113.5, 10.0.0.2'), '203.0.113.5')
  assert.equal(proxies.client('0000:0000:0000:0000:0000:ffff:0a00:0001', '203.0.113.5'), '203.0.113.5')
  assert.equal(proxies.client('192.0.2.7', '203.0.113.5'), '192.0.2.7')
  for (const header of [undefined, '', 'unknown', '203.0.113.5, nonsense'])
    assert.equal(proxies.client('10.0.0.1', header), '10.0.0.1')
})
