import assert from 'node:assert/strict'
import { test } from 'node:test'
import { reachableAddresses } from './platform.ts'

test('addresses that others can reach: IPv4 first, none of loopback, link-local or a bridge of containers', () => {
  const one = (address: string, internal = false) => ({
    address,
    internal,
    netmask: '',
    mac: '',
    cidr: null,
    ...(address.includes(':') ? { family: 'IPv6' as const, scopeid: 0 } : { family: 'IPv4' as const }),
  })
  assert.deepEqual(
    reachableAddresses({
      lo: [one('127.0.0.1', true), one('::1', true)],
      eth0: [one('2001:db8::1'), one('192.0.2.1'), one('fe80::1')],
      docker0: [one('172.17.0.1')],
      wg0: [one('10.8.0.1')],
    }),
    ['192.0.2.1', '10.8.0.1', '2001:db8::1'],
  )
  assert.deepEqual(reachableAddresses({ docker0: [one('172.17.0.2')] }), ['172.17.0.2'], 'better than none')
})
