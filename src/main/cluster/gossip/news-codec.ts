/** Encodes the updates (`News`) that gossip spreads. Each begins with its length, so a node can skip unknown kinds. */
import type { NodeId, PgId } from '../../../shared/ids.ts'
import type { ClusterEvent } from '../membership/contract.ts'
import type { News, SignedRecord } from './contract.ts'
import { MAX_INCARNATION, readNodeId, readSigned, writeSigned } from './record-codec.ts'
import { numberBytes, prefixedBytes, Reader, textBytes, type Writer } from './wire.ts'

const RECORD = 1
const SUSPECT = 2
const DEAD = 3
const EVENT = 4
const NOTICE = 5
const EVENT_KINDS = ['app', 'bucket', 'group', 'region'] as const
const MAX_NEWS_BYTES = 8192
const MAX_EVENT_KEY_BYTES = 512
const MAX_PROCESS_BYTES = 128

export function recordNews(signed: SignedRecord): News {
  return {
    kind: 'record',
    signed,
    bytes: prefixedBytes(1 + prefixedBytes(signed.body.length) + prefixedBytes(signed.signature.length)),
  }
}

export function accusationNews(kind: 'suspect' | 'dead', member: number, incarnation: number, by: number): News {
  return { kind, member, incarnation, by, bytes: prefixedBytes(13 + numberBytes(incarnation)) }
}

export function noticeNews({ key, record: { incarnation } }: SignedRecord): News {
  return { kind: 'notice', member: key, incarnation, bytes: prefixedBytes(7 + numberBytes(incarnation)) }
}

/**
 * Builds the gossip update that carries a cluster event.
 * @throws RangeError if the event's key is longer than MAX_EVENT_KEY_BYTES
 */
export function eventNews(origin: NodeId, process: string, number: number, event: ClusterEvent): News {
  if (event.kind !== 'group' && Buffer.byteLength(event.key) > MAX_EVENT_KEY_BYTES)
    throw new RangeError('the key of a cluster event is too long')
  const change = changeNumberOf(event)
  const subject = event.kind === 'group' ? numberBytes(event.pgId) : textBytes(event.key)
  const payload = subject + (change === undefined ? 0 : numberBytes(change))
  return {
    kind: 'event',
    origin,
    process,
    number,
    event,
    bytes: prefixedBytes(2 + textBytes(origin) + textBytes(process) + numberBytes(number) + payload),
  }
}

export function writeNews(out: Writer, news: News): void {
  out.number(contentBytes(news.bytes))
  switch (news.kind) {
    case 'record':
      writeSigned(out.byte(RECORD), news.signed)
      return
    case 'suspect':
    case 'dead':
      out
        .byte(news.kind === 'suspect' ? SUSPECT : DEAD)
        .key(news.member)
        .number(news.incarnation)
        .key(news.by)
      return
    case 'notice':
      out.byte(NOTICE).key(news.member).number(news.incarnation)
      return
    case 'event': {
      out
        .byte(EVENT)
        .text(news.origin)
        .text(news.process)
        .number(news.number)
        .byte(EVENT_KINDS.indexOf(news.event.kind))
      if (news.event.kind === 'group') out.number(news.event.pgId)
      else out.text(news.event.key)
      const change = changeNumberOf(news.event)
      if (change !== undefined) out.number(change)
    }
  }
}

/** Reads one update. Returns null if only a newer version of Anvil knows its kind. @throws WireError */
export function readNews(input: Reader): News | null {
  const item = new Reader(input.bytes(MAX_NEWS_BYTES))
  const kind = item.byte()
  switch (kind) {
    case RECORD:
      return recordNews(readSigned(item))
    case SUSPECT:
    case DEAD:
      return accusationNews(kind === SUSPECT ? 'suspect' : 'dead', item.key(), item.number(MAX_INCARNATION), item.key())
    case NOTICE: {
      const member = item.key()
      const incarnation = item.number(MAX_INCARNATION)
      return { kind: 'notice', member, incarnation, bytes: prefixedBytes(7 + numberBytes(incarnation)) }
    }
    case EVENT: {
      const origin = readNodeId(item)
      const process = item.text(MAX_PROCESS_BYTES)
      const number = item.number()
      const event = readEvent(item)
      return event === null ? null : eventNews(origin, process, number, event)
    }
    default:
      return null
  }
}

function readEvent(item: Reader): ClusterEvent | null {
  const kind = EVENT_KINDS[item.byte()]
  if (kind === undefined) return null
  if (kind === 'group') return { kind, pgId: item.number() as PgId }
  const key = item.text(MAX_EVENT_KEY_BYTES)
  return kind === 'region' || item.left === 0 ? { kind, key } : { kind, key, number: item.number() }
}

/** The number of a change is the optional last field of its event. Older versions forward the event without it. */
const changeNumberOf = (event: ClusterEvent): number | undefined => ('number' in event ? event.number : undefined)

/** Given the size of an encoded update including its length prefix, returns the size without the prefix. */
function contentBytes(bytes: number): number {
  for (let prefix = 1; ; prefix++) if (prefixedBytes(bytes - prefix) === bytes) return bytes - prefix
}
