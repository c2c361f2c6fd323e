/** Takes the body of a PutObject, and commits its row when the body is complete. */
import type { Encryption, ObjectMetadata, ObjectRecord } from '../metadata/contract.ts'
import { type BodyWriter, fullObject, type WrittenBody } from './body-writer.ts'
import type { BodySink, PutObjectRequest, PutObjectResult, ReplicaName, VersionLock } from './contract.ts'
import { keepsItsId, placeOfReplica, repeatReplica } from './replica-place.ts'

export class ObjectSink implements BodySink<PutObjectResult> {
  readonly #metadata: ObjectMetadata
  readonly #request: PutObjectRequest
  readonly #lock: VersionLock
  readonly #encryption: Encryption
  readonly #writer: BodyWriter

  constructor(
    metadata: ObjectMetadata,
    request: PutObjectRequest,
    lock: VersionLock,
    encryption: Encryption,
    writer: BodyWriter,
  ) {
    this.#metadata = metadata
    this.#request = request
    this.#lock = lock
    this.#encryption = encryption
    this.#writer = writer
  }

  write(chunk: Uint8Array): boolean {
    return this.#writer.write(chunk)
  }

  drained(): Promise<void> {
    return this.#writer.drained()
  }

  abort(): void {
    this.#writer.abort()
  }

  finish(): Promise<PutObjectResult> {
    return this.#writer.commit((written) => this.#commit(written))
  }

  #commit(written: WrittenBody): Promise<PutObjectResult> {
    const { condition, replica, event, origin } = this.#request
    const record = this.#recordOf(written)
    if (keepsItsId(replica)) return this.#commitReplica(record, written, replica)
    return this.#metadata.objects
      .put(record, condition, written.missing, event, origin)
      .then(({ versionId }) => resultOf(record, versionId))
  }

  async #commitReplica(record: ObjectRecord, written: WrittenBody, replica: ReplicaName): Promise<PutObjectResult> {
    const place = await placeOfReplica(this.#metadata, record.bucketId, record.key, replica)
    const isNew = await this.#metadata.objects.replicate(place, record, written.missing, this.#request.origin)
    if (!isNew && replica.times !== undefined) await repeatReplica(this.#metadata, { ...record, times: replica.times })
    return resultOf(record, replica.versionId)
  }

  #recordOf(written: WrittenBody): ObjectRecord {
    const { bucket, key, replica, storageClass, headers, userMetadata, tags = {}, acl } = this.#request
    const record: ObjectRecord = {
      bucketId: bucket.id,
      key,
      versionId: replica?.versionId ?? null,
      size: written.size,
      etag: replica?.etag || written.etag,
      modifiedMs: Date.now(),
      storageClass,
      headers,
      userMetadata,
      tags,
      retention: this.#lock.retention,
      legalHold: this.#lock.legalHold,
      checksum: fullObject(written.checksum),
      encryption: this.#encryption,
      body: written.body,
    }
    if (acl !== undefined) record.acl = acl
    if (replica !== undefined) record.replication = 'REPLICA'
    return record
  }
}

const resultOf = (
  { etag, size, tags, checksum, encryption }: ObjectRecord,
  versionId: PutObjectResult['versionId'],
): PutObjectResult => ({ versionId, etag, size, tags, checksum, encryption })
