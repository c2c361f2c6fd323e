/** The addresses that this node announces. Unless a setting fixes them, they follow the addresses of the host. */
import { EventEmitter } from 'node:events'
import type { Logger } from '../../shared/logger.ts'
import { MAX_ADDRS } from '../cluster/gossip/record-codec.ts'
import { bindsToAll, publicAddrsOf, publicUrlOf } from '../config/addresses.ts'
import type { Config } from '../config/contract.ts'
import { reachableAddresses } from '../config/platform.ts'

const LOOK_MS = 2000

/** Returns the setting that fixes the addresses which this node announces, or null if they follow the host's. */
export function addressesFixedBy({
  hasPublicAddrs,
  quicBindAddr,
}: Pick<Config, 'hasPublicAddrs' | 'quicBindAddr'>): 'PUBLIC_ADDRS' | 'QUIC_BIND_ADDR' | null {
  if (hasPublicAddrs) return 'PUBLIC_ADDRS'
  return bindsToAll(quicBindAddr) ? null : 'QUIC_BIND_ADDR'
}

/** @param port the UDP port that the node has bound */
export function publicAddresses(config: Config, port: number, addresses = reachableAddresses()): string[] {
  const addrs = config.hasPublicAddrs
    ? config.publicAddrs
    : publicAddrsOf(config.quicBindAddr.replace('/udp/0/', `/udp/${port}/`), { addresses }).slice(0, MAX_ADDRS)
  // Remove /p2p/ID from the addresses, because gossip sends the node id separately.
  return addrs.map((addr) => addr.replace(/\/p2p\/.*$/, ''))
}

/** Emits `change` when `addrs` or `grpcAddr` has changed, with the former `addrs`. */
export class OwnAddresses extends EventEmitter<{ change: [before: readonly string[]] }> {
  /** Where other nodes reach this one, such as `/ip4/HOST/udp/PORT/quic-v1`, without a `/p2p/ID` suffix. */
  addrs: string[]
  grpcAddr: string
  readonly #config: Config
  readonly #port: number
  readonly #logger: Logger
  readonly #timer: NodeJS.Timeout

  constructor(config: Config, port: number, logger: Logger) {
    super()
    this.#config = config
    this.#port = port
    this.#logger = logger
    this.addrs = publicAddresses(config, port)
    this.grpcAddr = config.publicGrpcAddr
    this.#timer = setInterval(() => this.#look(), LOOK_MS).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #look(): void {
    const config = this.#config
    const addresses = this.#hostAddresses()
    const found = publicAddresses(config, this.#port, addresses)
    // While the link is down, keep the last addresses. Loopback would be of no use to other hosts.
    if (addresses.length === 0 || (addressesFixedBy(config) === null && found[0]!.startsWith('/ip4/127.'))) return
    const grpcAddr = config.hasPublicGrpcAddr
      ? config.publicGrpcAddr
      : publicUrlOf(config.grpc, config.tls !== null, { addresses })
    if (found.join() === this.addrs.join() && grpcAddr === this.grpcAddr) return
    const before = this.addrs
    this.addrs = found
    this.grpcAddr = grpcAddr
    this.#logger.info({ addrs: found, grpcAddr, before }, 'the addresses of this host have changed')
    this.emit('change', before)
  }

  /** The system call fails while the process has no free file descriptor. */
  #hostAddresses(): string[] {
    try {
      return reachableAddresses()
    } catch (error) {
      this.#logger.debug({ err: error }, 'the addresses of this host could not be read, trying again')
      return []
    }
  }
}
