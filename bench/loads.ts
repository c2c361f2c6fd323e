/** The loads with which Anvil and other servers are compared. scenarios.ts says what each kind of load sends. */
import { loadName, sizeName, type Load } from '../src/main/cli/bench/load.ts'
import { KIB, MIB } from '../src/shared/limits.ts'

/** `plain` is the load's operation, as `anvil bench` sends it. */
export type Kind = 'plain' | 'parts' | 'one key' | 'delete' | 'copy' | 'ranges' | 'cold' | 'folders' | 'fresh'

export interface NamedLoad extends Load {
  name: string
  kind: Kind
  /** The least that Anvil's throughput, divided by that of the faster peer, should be; or less CPU than each peer. */
  goal: number | 'less CPU' | null
}

type Goal = NamedLoad['goal']

function plain(operation: Load['operation'], sizeBytes: number, connections: number, goal: Goal): NamedLoad {
  const load = { operation, sizeBytes, connections, signedPayload: operation === 'PUT' }
  return { ...load, name: loadName(load), kind: 'plain', goal }
}

const KINDS: Record<Kind, { operation: Load['operation']; name(size: string): string }> = {
  plain: { operation: 'PUT', name: (size) => `PUT ${size}, unsigned` },
  parts: { operation: 'PUT', name: (size) => `parts of ${size}` },
  'one key': { operation: 'PUT', name: (size) => `PUT ${size}, one key` },
  delete: { operation: 'DELETE', name: () => 'DELETE' },
  copy: { operation: 'COPY', name: (size) => `copy of ${size}` },
  ranges: { operation: 'GET', name: (size) => `ranges of ${size}` },
  cold: { operation: 'GET', name: (size) => `GET ${size}, cold` },
  folders: { operation: 'LIST', name: () => 'LIST, 500 folders' },
  fresh: { operation: 'PUT', name: (size) => `first 5 s, PUT ${size}` },
}

function unsigned(kind: Kind, sizeBytes: number, connections: number, goal: Goal): NamedLoad {
  const name = `${KINDS[kind].name(sizeName(sizeBytes))} (${connections})`
  return { operation: KINDS[kind].operation, sizeBytes, connections, signedPayload: false, name, kind, goal }
}

export const PLAIN_LOADS: readonly NamedLoad[] = [
  plain('PUT', 4 * KIB, 1, 'less CPU'),
  plain('PUT', 4 * KIB, 64, 2),
  plain('GET', 4 * KIB, 64, null),
  plain('HEAD', 4 * KIB, 16, null),
  plain('LIST', 4 * KIB, 1, null),
  plain('PUT', 64 * KIB, 1, 'less CPU'),
  plain('PUT', 64 * KIB, 16, 1),
  plain('GET', 64 * KIB, 64, null),
  plain('PUT', MIB, 16, 1.5),
  plain('GET', MIB, 16, null),
  plain('PUT', 64 * MIB, 4, 1.5),
  plain('GET', 64 * MIB, 4, null),
]

export const ONE_HOST_LOADS: readonly NamedLoad[] = [
  ...PLAIN_LOADS,
  unsigned('cold', 64 * MIB, 1, null),
  unsigned('parts', 8 * MIB, 10, 1.5),
  unsigned('ranges', 64 * KIB, 16, null),
  unsigned('ranges', 8 * MIB, 10, null),
  unsigned('plain', 16 * KIB, 16, 1),
  unsigned('one key', 16 * KIB, 16, 1),
  unsigned('copy', 512 * KIB, 16, null),
  unsigned('delete', 16 * KIB, 16, 1),
  unsigned('folders', KIB, 4, 1.5),
  { ...unsigned('fresh', MIB, 16, null), signedPayload: true },
]

export const TLS_LOADS: readonly NamedLoad[] = [plain('GET', 64 * MIB, 4, 1), unsigned('ranges', 8 * MIB, 10, 1)]

export const SLOW_DRIVE_LOADS: readonly NamedLoad[] = [
  unsigned('cold', 64 * MIB, 1, 1),
  unsigned('plain', 16 * KIB, 16, null),
  unsigned('parts', 8 * MIB, 10, null),
]

export const SMALL_LOADS: readonly NamedLoad[] = [
  plain('PUT', 4 * KIB, 16, null),
  plain('PUT', 64 * KIB, 1, null),
  plain('PUT', 64 * KIB, 16, null),
  plain('GET', 64 * KIB, 16, null),
]

export const DISTANT_DATABASE_LOADS: readonly NamedLoad[] = [
  unsigned('parts', 64 * KIB, 16, null),
  unsigned('one key', 16 * KIB, 16, null),
  unsigned('copy', 512 * KIB, 16, null),
]

/** The goals for 64 MiB hold only against a MinIO that encrypts between its hosts, too. */
export const sixHostLoads = (hasTls: boolean): NamedLoad[] => [
  plain('PUT', 4 * KIB, 64, null),
  plain('GET', 4 * KIB, 64, null),
  plain('PUT', 64 * KIB, 16, null),
  plain('GET', 64 * KIB, 64, null),
  plain('PUT', MIB, 16, hasTls ? null : 1.5),
  plain('GET', MIB, 16, hasTls ? null : 1.2),
  plain('PUT', 64 * MIB, 4, hasTls ? 1 : null),
  plain('GET', 64 * MIB, 4, hasTls ? 1 : null),
]

export const FULL_LINK_LOADS: readonly NamedLoad[] = [plain('PUT', 64 * MIB, 2, 0.95), plain('GET', MIB, 16, 1)]
