/**
 * Writes the inventories of buckets: lists of all their objects or versions, each day or week. One is written from its
 * beginning to its end by one node. If that node stops, the next one begins again.
 *
 * Tenants take turns after each data file, so a huge bucket does not hold up the others. A tenant has one inventory
 * under way at a time.
 */
import { createHash } from 'node:crypto'
import { eachInSlices } from '../../../shared/time-slices.ts'
import type { BucketId, TenantId } from '../../../shared/ids.ts'
import type { InventoryConfiguration } from '../../../shared/s3/inventory.ts'
import type { Logger } from '../../../shared/logger.ts'
import { monotonicMs } from '../../../shared/monotonic.ts'
import type { Bucket, ConfiguredBucket, Directory } from '../../directory/contract.ts'
import type { MetadataPart } from '../../metadata/contract.ts'
import { count, type BackgroundTask, type Progress } from '../../tasks/background.ts'
import { remembered } from '../../tasks/remembered.ts'
import { TenantTurns } from '../../tasks/tenant-turns.ts'
import { DeliveryRefused, InventoryWriter, type InventoryWriterOptions } from './inventory-writer.ts'

const IDLE_MS = 60_000
/** A new configuration is noticed within this time. */
const CONFIGURATIONS_KNOWN_MS = 5000

export interface InventoriesOptions extends InventoryWriterOptions {
  metadata: MetadataPart<{ inventories: 'written' | 'noteWritten' | 'page' }>
  directory: Pick<Directory, 'configuredBuckets' | 'bucket' | 'bucketWithId'>
  region: string
  logger: Pick<Logger, 'warn'>
}

interface Begun {
  bucket: ConfiguredBucket
  writer: InventoryWriter
  /** From `nameOf`. */
  name: string
}

export function inventories(options: InventoriesOptions): BackgroundTask {
  const { metadata, directory, region, dayMs, logger } = options
  const idleMs = Math.min(IDLE_MS, dayMs / 2)
  const configured = remembered(CONFIGURATIONS_KNOWN_MS, () => directory.configuredBuckets(region, 'inventory'))
  const turns = new TenantTurns()
  const begun = new Map<TenantId, Begun>()
  /** Buckets whose inventories are all written, with the time of the configuration that this holds for. */
  const complete = new Map<BucketId, number>()
  let completeOnDay = 0
  /** When each inventory that has failed is tried again. The others of its bucket go on. */
  const retryMs = new Map<string, number>()

  return {
    name: 'inventories of buckets',
    idleMs,
    /** Ends when no inventory is under way, because only this node can go on with one. */
    async round(progress, signal) {
      try {
        do {
          const bucket = await nextBucket()
          if (bucket === undefined) return false
          if ((await turns.run(bucket, () => turn(bucket, progress, signal))) && begun.size === 0) return true
        } while (!signal.aborted)
        return false
      } finally {
        await Promise.all(begun.values().map(({ writer }) => writer.discard()))
        begun.clear()
      }
    },
  }

  async function nextBucket(): Promise<ConfiguredBucket | undefined> {
    const buckets = await configured()
    if (buckets.length === 0 && begun.size === 0) return undefined
    const day = Math.floor((await metadata.inventories.written([])).nowMs / dayMs)
    if (day !== completeOnDay) complete.clear()
    completeOnDay = day
    for (const [name, atMs] of retryMs) if (atMs <= monotonicMs()) retryMs.delete(name)
    const others = buckets.filter(
      ({ id, tenantId, changedMs }) => !begun.has(tenantId) && complete.get(id) !== changedMs,
    )
    return turns.next([...begun.values().map(({ bucket }) => bucket), ...others])
  }

  /** @returns false if the bucket had nothing to write */
  async function turn(bucket: ConfiguredBucket, progress: Progress, signal: AbortSignal): Promise<boolean> {
    try {
      const source = await directory.bucketWithId(bucket.id)
      const one = begun.get(bucket.tenantId) ?? (await begin(bucket, source))
      if (one === null) return false
      await goOn(one, source, progress, signal)
    } catch (error) {
      if (signal.aborted) throw error
      const one = await giveUp(bucket)
      if (one === undefined) turns.rest(bucket, idleMs)
      else retryMs.set(`${bucket.id} ${one.writer.inventory.id}`, monotonicMs() + idleMs)
      count(progress, 'failed')
      const why = error instanceof Error ? error.message : String(error)
      logger.warn(
        { err: error, bucket: bucket.name, tenantId: bucket.tenantId },
        `an inventory failed, trying again later: ${why}`,
      )
    }
    return true
  }

  async function begin(bucket: ConfiguredBucket, source: Bucket | null): Promise<Begun | null> {
    const { nowMs, written } = await metadata.inventories.written([bucket.id])
    const names = new Map(written.map(({ id, name }) => [id, name]))
    const due: InventoryConfiguration[] = []
    await eachInSlices(source?.configuration.inventory ?? [], (inventory) => {
      if (inventory.enabled && names.get(inventory.id) !== nameOf(inventory, nowMs)) due.push(inventory)
    })
    const ready = due.filter(({ id }) => !retryMs.has(`${bucket.id} ${id}`))
    if (due.length === 0) complete.set(bucket.id, bucket.changedMs)
    else if (ready.length === 0) turns.rest(bucket, idleMs)
    if (ready.length === 0) return null
    // Any of them, so that one that fails after a long time does not always come first.
    const inventory = ready[Math.floor(Math.random() * ready.length)]!
    const one = { bucket, writer: new InventoryWriter(options, inventory, nowMs), name: nameOf(inventory, nowMs) }
    begun.set(bucket.tenantId, one)
    return one
  }

  async function goOn(
    { bucket, writer, name }: Begun,
    source: Bucket | null,
    progress: Progress,
    signal: AbortSignal,
  ): Promise<void> {
    const present = source?.configuration.inventory ?? []
    const { id } = writer.inventory
    const isWanted = JSON.stringify(present.find((one) => one.id === id)) === JSON.stringify(writer.inventory)
    if (source === null || !isWanted) return void (await giveUp(bucket))
    try {
      if (!(await writer.writeNext(source, progress, signal))) return
      begun.delete(bucket.tenantId)
      count(progress, 'written')
    } catch (error) {
      if (!(error instanceof DeliveryRefused)) throw error
      await giveUp(bucket)
      count(progress, 'refused')
    }
    await metadata.inventories.noteWritten(
      bucket.id,
      id,
      name,
      present.map((one) => one.id),
    )
  }

  async function giveUp({ tenantId }: ConfiguredBucket): Promise<Begun | undefined> {
    const one = begun.get(tenantId)
    begun.delete(tenantId)
    await one?.writer.discard()
    return one
  }

  /** Names the day or week, and the configuration: after a change, the next inventory is written at once. */
  function nameOf(inventory: InventoryConfiguration, nowMs: number): string {
    const day = Math.floor(nowMs / dayMs)
    // Day 3 of the epoch was a Sunday.
    const time = inventory.frequency === 'Daily' ? day : Math.floor((day - 3) / 7)
    return `${time} ${createHash('sha256').update(JSON.stringify(inventory)).digest('hex').slice(0, 16)}`
  }
}
