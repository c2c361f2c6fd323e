/** Finds peers on the local network with mDNS (RFC 6762). They still have to prove the cluster secret. */
import { createHash } from 'node:crypto'
import { format } from 'node:util'
import type { ComponentLogger, Logger as Libp2pLogger, PeerDiscovery, Startable } from '@libp2p/interface'
import { mdns } from '@libp2p/mdns'
import { multiaddr, type Multiaddr } from '@multiformats/multiaddr'
import type { Logger } from '../../../shared/logger.ts'

export interface MdnsOptions {
  /** The UDP port of mDNS. @default 5353 */
  port?: number
  /** Multicast group. @default 224.0.0.251 */
  ip?: string
  /** The pause between two queries. @default 10 s */
  intervalMs?: number
}

export interface LocalDiscovery {
  stop(): Promise<void>
}

interface Options extends MdnsOptions {
  /**
   * This node's multiaddrs, each ending in /p2p/ID. The mDNS library announces only the loopback and private addresses
   * among them.
   */
  addrs(): readonly string[]
  /**
   * A name that identifies the cluster. The mDNS service name is derived from it, so nodes of other clusters do not
   * answer.
   */
  cluster: string
  logger: Logger
  found(addrs: string[]): void
}

export async function startMdns({ addrs, cluster, logger, found, ...options }: Options): Promise<LocalDiscovery> {
  // A DNS-SD service label has at most 15 characters after its underscore (RFC 6335).
  const tag = `_anvil-${createHash('sha256').update(cluster).digest('hex').slice(0, 8)}._udp.local`
  const own = (): Multiaddr[] => addrs().map((addr) => multiaddr(addr))
  const discovery = mdns({ serviceTag: tag, port: options.port, ip: options.ip, interval: options.intervalMs })({
    addressManager: { getAddresses: own } as unknown as Parameters<ReturnType<typeof mdns>>[0]['addressManager'],
    logger: componentLogger(logger),
  }) as PeerDiscovery & Startable
  discovery.addEventListener('peer', ({ detail }) =>
    found(detail.multiaddrs.map((addr) => `${addr.toString()}/p2p/${detail.id.toString()}`)),
  )
  await discovery.start()
  logger.debug({ tag }, 'looking for peers on the local network')
  return { stop: async () => discovery.stop() }
}

/** How many different mDNS errors are logged. Each is logged only once, because errors such as "no network" repeat. */
const MAX_LOGGED_ERRORS = 16

function componentLogger(logger: Logger): ComponentLogger {
  const logged = new Set<string>()
  const line = (text: string, args: unknown[]): string => format(text.replaceAll(/%[pae]/g, '%s'), ...args)
  const forComponent = (name: string): Libp2pLogger =>
    Object.assign(() => {}, {
      enabled: false,
      trace: () => {},
      error: (text: string, ...args: unknown[]) => {
        const problem = line(
          text,
          args.map((arg) => (arg instanceof Error ? arg.message : arg)),
        )
        if (logged.has(problem) || logged.size >= MAX_LOGGED_ERRORS) return
        logged.add(problem)
        logger.warn({}, `the search for peers on the local network has a problem: ${problem}`)
      },
      newScope: (scope: string) => forComponent(`${name}:${scope}`),
    })
  return { forComponent }
}
