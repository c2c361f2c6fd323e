/** The parsers of settings. Each is a pure function that turns a text into a value, or says what the text must be. */
import { isIP } from 'node:net'
import { parseBytes, parseDurationMs, parseYesNo } from '../../shared/amounts.ts'
import { isBucketName } from '../../shared/s3/bucket-name.ts'
import { parseDatabaseUrl } from '../../shared/database-url.ts'
import { MIB } from '../../shared/limits.ts'
import { isAccessKeyId } from '../../shared/s3/names.ts'
import { kafkaMechanism, type NotificationTarget } from '../../shared/s3/notification-target.ts'
import type { OidcClient } from '../../shared/oidc-client.ts'
import { keyId, type EncryptionKey } from '../secrets/keyring.ts'

/** The result of a parser: a value with an optional warning, or a description of what the text must be. */
export type Read<T> = { value: T; warning?: string } | { must: string }

export function integer(text: string, least: number, most: number): Read<number> {
  const value = /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN
  return value >= least && value <= most ? { value } : { must: `a whole number from ${least} to ${most}` }
}

/** Parses a number of seconds, or a duration such as `1h30m`, and returns milliseconds. */
export function seconds(text: string, least: number, most: number): Read<number> {
  const result = integer(String((parseDurationMs(text) ?? Number.NaN) / 1000), least, most)
  return 'value' in result ? { value: result.value * 1000 } : result
}

export function boolean(text: string): Read<boolean> {
  const value = parseYesNo(text)
  return value === null ? { must: 'true or false' } : { value }
}

export function oneOf<T extends string>(text: string, choices: readonly T[]): Read<T> {
  const value = choices.find((choice) => choice === text)
  return value === undefined ? { must: choices.join(' or ') } : { value }
}

/** Parses a size such as `536870912`, `512MiB`, `2Gi` or `1.5GB`. K, M, G and T alone are powers of 1024. */
export function bytes(text: string, least: number): Read<number> {
  const value = parseBytes(text)
  if (value !== null && value >= least) return { value }
  return { must: `a size such as 512MiB or 2GiB, at least ${least / MIB}MiB` }
}

/** Reads a percentage, such as `20`, as a fraction. */
export function percent(text: string): Read<number> {
  return /^\d{1,3}$/.test(text) && Number(text) <= 100
    ? { value: Number(text) / 100 }
    : { must: 'a number from 0 to 100' }
}

/** Reads a fraction from 0 to 1, such as `0.1`. */
export function fraction(text: string): Read<number> {
  const value = /^\d*\.?\d+$/.test(text) ? Number(text) : Number.NaN
  return value <= 1 ? { value } : { must: 'a number from 0 to 1, such as 0.1' }
}

/** Parses `host:port`, `[v6]:port` or `:port` (all interfaces, in each IP family of the host). Port 0 means any free port. */
export function hostPort(text: string, { hasIpv6 }: { hasIpv6: boolean }): Read<{ host: string; port: number }> {
  const must = { must: 'host:port, such as 0.0.0.0:9000 or [::]:9000' }
  const match = /^(?:\[([0-9a-fA-F:.]+)\]|([A-Za-z0-9._-]*)):(\d{1,5})$/.exec(text)
  if (!match) return must
  const port = Number(match[3])
  return port > 65535 ? must : { value: { host: match[1] ?? (match[2] || (hasIpv6 ? '::' : '0.0.0.0')), port } }
}

const MULTIADDR = new RegExp(
  '^/(ip4|ip6|dns|dns4|dns6)/([A-Za-z0-9:._-]{1,253})/udp/(\\d{1,5})/quic-v1' +
    '(?:/p2p/([1-9A-HJ-NP-Za-km-z]{20,80}))?$',
)
const ANY_HOST = new Set(['0.0.0.0', '::'])

/**
 * Parses a QUIC address in libp2p's "multiaddr" format, such as `/ip4/192.0.2.1/udp/7443/quic-v1`.
 * @param use `bind` for an address to listen on. It must have no peer id, and port 0 means any free port. `dial` for an
 * address that other nodes connect to.
 */
export function multiaddr(text: string, use: 'bind' | 'dial'): Read<string> {
  const [, family = '', host = '', port = '', peer] = MULTIADDR.exec(text) ?? []
  const hostFits = family.startsWith('dns')
    ? !host.includes(':')
    : family !== '' && isIP(host) === Number(family.slice(2))
  const fits =
    use === 'bind' ? !family.startsWith('dns') && peer === undefined : Number(port) > 0 && !ANY_HOST.has(host)
  if (hostFits && fits && Number(port) <= 65535) return { value: text }
  return use === 'bind'
    ? { must: 'a multiaddr of this host, such as /ip4/0.0.0.0/udp/7443/quic-v1' }
    : {
        must:
          'multiaddrs that peers can reach, separated by commas, ' +
          'such as /ip4/192.0.2.1/udp/7443/quic-v1 or /dns/host/udp/7443/quic-v1/p2p/ID',
      }
}

/**
 * Parses an address for joining a cluster: a QUIC multiaddr, or a `/dnsaddr/` name that lists such addresses in DNS.
 */
export function bootstrapAddr(text: string): Read<string> {
  if (/^\/dnsaddr\/[A-Za-z0-9._-]{1,244}(?:\/p2p\/[1-9A-HJ-NP-Za-km-z]{20,80})?$/.test(text)) return { value: text }
  const one = multiaddr(text, 'dial')
  return 'value' in one ? one : { must: `${one.must}, or /dnsaddr/NAME` }
}

/** Splits a comma-separated list, trims the items, and drops empty ones. */
export const list = (text: string): string[] =>
  text
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '')

/** Parses each item of a comma-separated list. If an item is invalid, returns the first such error. */
export function listOf<T>(text: string, read: (item: string) => Read<T>): Read<T[]> {
  const values: T[] = []
  for (const item of list(text)) {
    const one = read(item)
    if ('must' in one) return one
    values.push(one.value)
  }
  return { value: values }
}

/** Parses the origin of a web page, with at most one asterisk. */
export const originPattern = (text: string): Read<string> =>
  /^[^*\s]*\*?[^*\s]*$/.test(text) ? { value: text } : { must: 'must be origins with at most one * each' }

/** Parses an IP address, or a network such as 10.0.0.0/8. */
export function network(text: string): Read<string> {
  const [address = '', bits, ...rest] = text.split('/')
  const most = { 0: -1, 4: 32, 6: 128 }[isIP(address)]!
  const fits = rest.length === 0 && most > 0 && (bits === undefined || (/^\d{1,3}$/.test(bits) && Number(bits) <= most))
  return fits ? { value: text } : { must: 'addresses or networks such as 192.0.2.7,10.0.0.0/8, separated by commas' }
}

export function databaseUrl(text: string): Read<string> {
  return parseDatabaseUrl(text)
    ? { value: text }
    : {
        must:
          'a URL such as postgresql://user:password@host:5432/database, ' +
          'special characters of the password percent-encoded',
      }
}

export function webUrl(text: string): Read<string> {
  const url = URL.canParse(text) ? new URL(text) : null
  const fits =
    url !== null && (url.protocol === 'http:' || url.protocol === 'https:') && url.pathname === '/' && url.search === ''
  return fits ? { value: url.origin } : { must: 'a URL such as http://host:50051 or https://host:50051' }
}

/** Parses the URL of an OpenID Connect issuer. It is not normalized, because it must equal the issuer in the tokens. */
export function issuerUrl(text: string): Read<string> {
  const url = URL.parse(text)
  const fits =
    url !== null &&
    (url.protocol === 'http:' || url.protocol === 'https:') &&
    url.username === '' &&
    url.password === '' &&
    url.search === '' &&
    url.hash === ''
  return fits
    ? { value: text }
    : { must: 'issuer URLs separated by commas, such as https://id.example.org/realms/main' }
}

/** Reads the URL of an OpenTelemetry collector. It may have a path. */
export function collectorUrl(text: string): Read<string> {
  const url = issuerUrl(text)
  return 'value' in url ? url : { must: 'a URL such as http://collector:4318' }
}

/** Parses `https://CLIENT:SECRET@id.example.org/realms/main`. A client without a secret is `https://CLIENT@…`. */
export function oidcClient(text: string): Read<OidcClient> {
  const url = URL.parse(text)
  const must = {
    must:
      'issuer URLs with the client in front of the host, special characters percent-encoded, separated by commas, ' +
      'such as https://CLIENT:SECRET@id.example.org/realms/main',
  }
  const read = issuerUrl(text.replace(/\/\/[^/]*@/, '//'))
  if (url === null || url.username === '' || !('value' in read)) return must
  try {
    return {
      value: {
        issuer: read.value,
        clientId: decodeURIComponent(url.username),
        clientSecret: decodeURIComponent(url.password),
      },
    }
  } catch {
    return must // A percent escape is invalid.
  }
}

const NOTIFICATION_KINDS: Record<string, NotificationTarget['kind']> = {
  'http:': 'webhook',
  'https:': 'webhook',
  'nats:': 'nats',
  'nats+tls:': 'nats',
  'kafka:': 'kafka',
  'kafka+tls:': 'kafka',
}
const NOTIFICATION_TARGETS = {
  must: 'different names with their URLs, separated by commas, such as orders=https://SECRET@hooks.example.org/orders',
}

export function notificationTargets(text: string): Read<NotificationTarget[]> {
  const targets = listOf(text, notificationTarget)
  return 'value' in targets && new Set(targets.value.map(({ name }) => name)).size < targets.value.length
    ? NOTIFICATION_TARGETS
    : targets
}

/**
 * Parses `TARGET=TENANT`, which allows a tenant to send notifications to a target. TARGET must be the name of one of
 * `targets`.
 */
export function targetTenant(
  text: string,
  targets: readonly NotificationTarget[],
): Read<{ target: string; tenant: string }> {
  const [, target, tenant] = /^([^=]+)=(\*|[A-Za-z0-9][A-Za-z0-9._-]*)$/.exec(text) ?? []
  if (target !== undefined && tenant !== undefined && targets.some(({ name }) => name === target))
    return { value: { target, tenant } }
  return {
    must:
      'names of ANVIL_NOTIFY_TARGETS, each with a tenant or *, separated by commas, ' +
      'such as orders=shop,orders=default,audit=*',
  }
}

function notificationTarget(text: string): Read<NotificationTarget> {
  const [, name, url] = /^([A-Za-z0-9_-]{1,80})=(.+)$/s.exec(text) ?? []
  const address = URL.parse(url ?? '')
  const kind = NOTIFICATION_KINDS[address?.protocol ?? '']
  if (name === undefined || url === undefined || !address?.hostname || kind === undefined) return NOTIFICATION_TARGETS
  if (!isPercentEncoded(address.username + ':' + address.password + (kind === 'webhook' ? '' : address.pathname))) {
    return { must: 'URLs in which a % of a user, password, subject or topic is written as %25' }
  }
  if (kind === 'kafka' && kafkaMechanism(address) === null) {
    return { must: 'URLs of Kafka whose mechanism is PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512' }
  }
  return kind === 'webhook' || address.pathname.length > 1
    ? { value: { name, kind, url } }
    : { must: 'URLs that name a subject or topic, such as kafka://host:9092/TOPIC' }
}

function isPercentEncoded(text: string): boolean {
  try {
    decodeURIComponent(text)
    return true
  } catch {
    return false
  }
}

export function erasureCode(text: string): Read<'auto' | { k: number; m: number }> {
  if (text === 'auto') return { value: 'auto' }
  const match = /^(\d{1,2})\+(\d{1,2})$/.exec(text)
  const k = Number(match?.[1])
  const m = Number(match?.[2])
  if (match && k >= 1 && k <= 16 && m >= 1 && m <= 8) return { value: { k, m } }
  return { must: 'auto, or K+M with K from 1 to 16 and M from 1 to 8, such as 4+2' }
}

export function regionName(text: string): Read<string> {
  return /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/.test(text)
    ? { value: text }
    : { must: 'lower-case letters, digits and dashes, at most 63, such as eu-west-1' }
}

export function domain(text: string): Read<string> {
  return /^(?=.{1,253}$)[a-z0-9](?:[a-z0-9-]*[a-z0-9])?(?:\.[a-z0-9](?:[a-z0-9-]*[a-z0-9])?)*$/i.test(text)
    ? { value: text.toLowerCase() }
    : { must: 'a domain name such as s3.example.org, without scheme and port' }
}

export function zone(text: string): Read<string> {
  return /^[\x21-\x7e]{1,128}$/.test(text)
    ? { value: text }
    : { must: 'a name of at most 128 visible ASCII characters without blanks' }
}

export function hostName(text: string): Read<string> {
  return /^\w[\w.-]{0,127}$/.test(text)
    ? { value: text }
    : { must: 'a name of at most 128 letters, digits and the signs . _ -, which begins with a letter or a digit' }
}

export function accessKey(text: string): Read<string> {
  return isAccessKeyId(text) ? { value: text } : { must: '3 to 128 letters, digits or the signs . _ - + @' }
}

export function secretKey(text: string): Read<string> {
  return text.length >= 8 && text.length <= 256 ? { value: text } : { must: '8 to 256 characters' }
}

export interface FirstBucket {
  name: string
  /** Whether anybody may read and list the bucket. */
  isPublic: boolean
}

/**
 * Parses `photos`, or `photos:download` for a public bucket. MinIO uses the word `download` for the same kind of
 * access.
 */
export function firstBucket(text: string): Read<FirstBucket> {
  const name = text.replace(/:download$/, '')
  return isBucketName(name)
    ? { value: { name, isPublic: name !== text } }
    : {
        must:
          'names of buckets separated by commas: 3 to 63 lower-case letters, digits, dots and dashes; ' +
          'each may end with :download',
      }
}

export const MIN_SECRET_CHARACTERS = 16

export function longSecret(text: string): Read<string> {
  return text.length >= MIN_SECRET_CHARACTERS
    ? { value: text }
    : { must: `a secret of at least ${MIN_SECRET_CHARACTERS} characters` }
}

export function clusterSecrets(text: string): Read<string[]> {
  const secrets = list(text)
  if (secrets.length > 0 && secrets.every((one) => one.length >= MIN_SECRET_CHARACTERS)) return { value: secrets }
  return { must: `secrets of at least ${MIN_SECRET_CHARACTERS} characters, separated by commas, the current one first` }
}

export function encryptionKeys(text: string): Read<EncryptionKey[]> {
  const digits = list(text).map((one) => one.toLowerCase())
  const fits =
    digits.length > 0 && new Set(digits).size === digits.length && digits.every((one) => /^[0-9a-f]{64}$/.test(one))
  return fits
    ? { value: digits.map(encryptionKey) }
    : { must: '64 hex digits; several different keys separated by commas while they rotate, the current one first' }
}

export function encryptionKey(hexDigits: string): EncryptionKey {
  const key = Buffer.from(hexDigits, 'hex')
  return { id: keyId(key), key }
}
