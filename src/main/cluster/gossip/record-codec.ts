/**
 * Encodes, signs, decodes and verifies the record in which a member describes itself.
 *
 * Earlier versions refuse a record of more than MAX_GOSSIP_RECORD_BYTES, or with more than DRIVES_SEEN_BY_ALL drives in
 * its list, and with it the whole message. So further drives are in a second list, at the end, which those versions
 * skip. Its sizes are rounded down, so that all drives of a node fit.
 */
import { createHash } from 'node:crypto'
import {
  DRIVE_SIZE_UNIT_BYTES,
  DRIVES_SEEN_BY_ALL,
  MAX_DRIVES_PER_NODE,
  MAX_GOSSIP_RECORD_BYTES,
} from '../../../shared/limits.ts'
import type { DriveId, NodeId } from '../../../shared/ids.ts'
import { DRIVE_KINDS } from '../../../shared/s3/storage-classes.ts'
import type { MemberDrive, MemberRecord } from '../membership/contract.ts'
import type { SignedRecord, SwimOptions } from './contract.ts'
import { Reader, WireError, Writer } from './wire.ts'

/**
 * The highest version number (incarnation) of a record that is accepted. Without a limit, a false accusation could name
 * a number so high that the accused node could not answer with a higher one. Real incarnations start at the
 * milliseconds since the epoch, which is far below the limit.
 */
export const MAX_INCARNATION = 2 ** 48
const MAX_NAME_BYTES = 128
const MAX_ADDR_BYTES = 512
export const MAX_ADDRS = 16
const MAX_DRIVE_BYTES = 256
const MAX_SIGNATURE_BYTES = 128
const LEAVING = 1
/** A record stores the state of a drive as an index into this list. */
const DRIVE_STATES: readonly MemberDrive['state'][] = ['online', 'full', 'drained']
/** Signed together with each record, so that a signature made for another purpose is not valid here. */
const PURPOSE = Buffer.from('anvil member record 1\0')

/** Encodes and signs this node's record. @throws RangeError if it has too many addresses, or a name is too long */
export function signRecord(record: MemberRecord, leaving: boolean, sign: SwimOptions['sign']): SignedRecord {
  const body = fittingBody(record, leaving)
  try {
    if (body.length > MAX_GOSSIP_RECORD_BYTES) throw new WireError(`${body.length} bytes`)
    decodeRecord(body)
  } catch (cause) {
    throw new RangeError("this node's record is too large to be announced", { cause })
  }
  return { record, leaving, body, signature: sign(Buffer.concat([PURPOSE, body])), key: memberKey(record.nodeId) }
}

export function verifyRecord({ record, body, signature }: SignedRecord, verify: SwimOptions['verify']): boolean {
  return verify(record.nodeId, Buffer.concat([PURPOSE, body]), signature)
}

export function memberKey(nodeId: NodeId): number {
  return createHash('sha256').update(nodeId).digest().readUIntLE(0, 6)
}

export function writeSigned(out: Writer, signed: SignedRecord): void {
  out.bytes(signed.body).bytes(signed.signature)
}

/** Reads a signed record, without checking the signature. @throws WireError */
export function readSigned(input: Reader): SignedRecord {
  // Copy the bytes, because a record outlives the buffer that it came in. `slice` of a Buffer would not copy.
  const body = new Uint8Array(input.bytes(MAX_GOSSIP_RECORD_BYTES))
  const signature = new Uint8Array(input.bytes(MAX_SIGNATURE_BYTES))
  const { record, leaving } = decodeRecord(body)
  return { record, leaving, body, signature, key: memberKey(record.nodeId) }
}

export function readNodeId(input: Reader): NodeId {
  const id = input.text(MAX_NAME_BYTES)
  if (id === '') throw new WireError('an empty node id')
  return id as NodeId
}

/**
 * A node with many drives has little room for addresses. If its record is too large, all drives go into the second
 * list. If that is not enough, its last addresses are left out.
 */
function fittingBody(record: MemberRecord, leaving: boolean): Uint8Array {
  let body = encodeRecord(record, leaving, DRIVES_SEEN_BY_ALL)
  if (record.drives.length <= DRIVES_SEEN_BY_ALL) return body
  for (let kept = record.addrs.length; body.length > MAX_GOSSIP_RECORD_BYTES && kept > 0; kept--)
    body = encodeRecord({ ...record, addrs: record.addrs.slice(0, kept) }, leaving, 0)
  return body
}

/** @param listed how many drives go into the first list */
function encodeRecord(record: MemberRecord, leaving: boolean, listed: number): Uint8Array {
  const out = new Writer()
  out
    .text(record.nodeId)
    .text(record.processId)
    .number(record.incarnation)
    .byte(leaving ? LEAVING : 0)
  out.text(record.region).text(record.zone)
  out.number(record.addrs.length)
  for (const addr of record.addrs) out.text(addr)
  out.text(record.grpcAddr).text(record.version).number(record.startedMs)
  writeDrives(out, record.drives.slice(0, listed), 1)
  out.number(record.maxDrives ?? 0)
  writeDrives(out, record.drives.slice(listed), DRIVE_SIZE_UNIT_BYTES)
  return out.end()
}

function writeDrives(out: Writer, drives: readonly MemberDrive[], unitBytes: number): void {
  out.number(drives.length)
  for (const drive of drives) {
    out.bytes(
      new Writer(64)
        .raw(Buffer.from(drive.driveId, 'hex'))
        .byte(DRIVE_STATES.indexOf(drive.state))
        .number(Math.floor(drive.totalBytes / unitBytes))
        .number(Math.floor(drive.freeBytes / unitBytes))
        .byte(drive.kind === undefined ? 0 : DRIVE_KINDS.indexOf(drive.kind) + 1)
        .end(),
    )
  }
}

function decodeRecord(body: Uint8Array): { record: MemberRecord; leaving: boolean } {
  const input = new Reader(body)
  const nodeId = readNodeId(input)
  const processId = input.text(MAX_NAME_BYTES)
  const incarnation = input.number(MAX_INCARNATION)
  const leaving = (input.byte() & LEAVING) !== 0
  const region = input.text(MAX_NAME_BYTES)
  const zone = input.text(MAX_NAME_BYTES)
  const addrs = Array.from({ length: input.number(MAX_ADDRS) }, () => input.text(MAX_ADDR_BYTES))
  const grpcAddr = input.text(MAX_ADDR_BYTES)
  const version = input.text(MAX_NAME_BYTES)
  const startedMs = input.number()
  const drives = readDrives(input, DRIVES_SEEN_BY_ALL, 1)
  const record: MemberRecord = {
    nodeId,
    processId,
    incarnation,
    region,
    zone,
    addrs,
    grpcAddr,
    version,
    startedMs,
    drives,
  }
  // The records of earlier versions end here.
  if (input.left === 0) return { record, leaving }
  const maxDrives = input.number()
  if (maxDrives > 0) record.maxDrives = maxDrives
  drives.push(...readDrives(input, MAX_DRIVES_PER_NODE, DRIVE_SIZE_UNIT_BYTES))
  return { record, leaving }
}

const readDrives = (input: Reader, most: number, unitBytes: number): MemberDrive[] =>
  Array.from({ length: input.number(most) }, () => decodeDrive(input.bytes(MAX_DRIVE_BYTES), unitBytes))

function decodeDrive(bytes: Uint8Array, unitBytes: number): MemberDrive {
  const input = new Reader(bytes)
  const driveId = Buffer.from(input.raw(16)).toString('hex') as DriveId
  // Treat a state that only a newer version knows as `full`, so that the drive gets no new shards.
  const state = DRIVE_STATES[input.byte()] ?? 'full'
  const size = (): number => input.number(Number.MAX_SAFE_INTEGER / unitBytes) * unitBytes
  const drive = { driveId, state, totalBytes: size(), freeBytes: size() }
  // The entries of earlier versions end here.
  const kind = input.left === 0 ? undefined : DRIVE_KINDS[input.byte() - 1]
  return kind === undefined ? drive : { ...drive, kind }
}
