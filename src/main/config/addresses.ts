/** Computes the default public addresses of this host. They are used if the settings name none. */
import type { PlatformFacts } from './platform.ts'

const UNSPECIFIED = new Set(['0.0.0.0', '::'])

/** Whether QUIC_BIND_ADDR stands for all interfaces. */
export const bindsToAll = (quicBindAddr: string): boolean => UNSPECIFIED.has(quicBindAddr.split('/')[2]!)

/**
 * Returns the default of PUBLIC_ADDRS, the addresses at which other nodes reach this one. The default is the bind
 * address. If the node binds to all interfaces, it is every address of this host. For port 0 ("any free port"), the
 * list is empty, because the real port is not known yet.
 */
export function publicAddrsOf(quicBindAddr: string, facts: Pick<PlatformFacts, 'addresses'>): string[] {
  const [, family, , , port] = quicBindAddr.split('/')
  if (port === '0') return []
  if (!bindsToAll(quicBindAddr)) return [quicBindAddr]
  const reachable = facts.addresses.filter((one) => (family === 'ip6' ? true : !one.includes(':')))
  const hosts = reachable.length > 0 ? reachable : [family === 'ip6' ? '::1' : '127.0.0.1']
  return hosts.map((one) => `/${one.includes(':') ? 'ip6' : 'ip4'}/${one}/udp/${port}/quic-v1`)
}

export function publicUrlOf(
  bind: { host: string; port: number },
  tls: boolean,
  facts: Pick<PlatformFacts, 'addresses'>,
): string {
  const host = UNSPECIFIED.has(bind.host) ? (facts.addresses[0] ?? '127.0.0.1') : bind.host
  return `${tls ? 'https' : 'http'}://${host.includes(':') ? `[${host}]` : host}:${bind.port}`
}
