/**
 * Identifies a client by its address, for limits. An IPv6 host can choose any address of its /64, so a whole /64 counts
 * as one client.
 */
export function clientNetwork(address: string): string {
  if (!address.includes(':')) return address
  if (address.includes('.')) return address.slice(address.lastIndexOf(':') + 1)
  const [front = [], back] = address.split('::').map((part) => (part === '' ? [] : part.split(':')))
  const zeros = back === undefined ? [] : Array<string>(GROUPS - front.length - back.length).fill('0')
  const groups = [...front, ...zeros, ...(back ?? [])].map((group) => Number.parseInt(group, 16))
  // an IPv4 client on a socket that accepts both families (::ffff:a.b.c.d)
  if (groups[5] === 0xffff && groups.slice(0, 5).every((group) => group === 0))
    return groups
      .slice(6)
      .flatMap((group) => [group >> 8, group & 255])
      .join('.')
  return groups
    .slice(0, 4)
    .map((group) => group.toString(16))
    .join(':')
}

const GROUPS = 8
