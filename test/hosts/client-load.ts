/**
 * Clients that put, read and list all the time, each through any of the nodes in use. If a node asks them to try again,
 * they do, as SDKs do.
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  CreateBucketCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3'
import { type AnvilNode, s3 } from './anvil-node.ts'

const CLIENTS = 4
/** In the row, and as shards. */
const SIZES = [1000, 100_000]
const PAUSE_MS = 20
const AGAIN_MS = 500
/** A request that is refused for this long has failed. */
const PATIENCE_MS = 120_000
const REFUSED = new Set(['ServiceUnavailable', 'SlowDown'])

interface Target {
  name: string
  client: S3Client
}

export interface Failure {
  beganMs: number
  text: string
}

export class ClientLoad {
  readonly failures: Failure[] = []
  /** How often a node has asked a client to try again. */
  refused = 0
  /** The longest time that a living node has taken for one request. */
  slowestMs = 0
  readonly #bucket: string
  readonly #pauseMs: number
  readonly #sizes: readonly number[]
  readonly #targets = new Map<string, Target>()
  readonly #acknowledged: string[] = []
  /** Requests under way, by node. */
  readonly #running = new Map<string, number>()
  #clients: Promise<void>[] = []
  /** Requests that have no final answer yet, with their further tries. */
  readonly #unanswered = new Set<Promise<void>>()
  #stopped = false
  /** Nodes that were killed: their requests may fail. */
  readonly #killed = new Set<string>()

  /**
   * @param pauseMs how long each client rests between two writes
   * @param sizes of the objects, at most ten; the last digit of a key chooses one
   */
  constructor(bucket: string, pauseMs = PAUSE_MS, sizes: readonly number[] = SIZES) {
    this.#sizes = sizes
    this.#pauseMs = pauseMs
    this.#bucket = bucket
  }

  get acknowledged(): number {
    return this.#acknowledged.length
  }

  /** Clients use this node from now on. */
  use(node: AnvilNode): void {
    this.useClient(node.name, s3(node))
  }

  useClient(name: string, client: S3Client): void {
    this.#killed.delete(name)
    this.#targets.set(name, { name, client })
  }

  /** As an operator takes a host out of the load balancer: no new requests, and those under way end. */
  async release(node: { name: string }): Promise<void> {
    this.#targets.delete(node.name)
    while ((this.#running.get(node.name) ?? 0) > 0) await sleep(PAUSE_MS)
  }

  /** Ends the requests that are under way there, because a dead host does not. They do not count as failures. */
  killed(node: AnvilNode): void {
    this.#killed.add(node.name)
    this.#targets.get(node.name)?.client.destroy()
    this.#targets.delete(node.name)
  }

  async start(clients = CLIENTS): Promise<void> {
    await this.#any().client.send(new CreateBucketCommand({ Bucket: this.#bucket }))
    this.#clients = Array.from({ length: clients }, (_, index) => this.#run(index))
  }

  /** Writes one object through each node in use, without a second try. Resolves with the time that each took, in ms. */
  writeThroughEach(): Promise<number[]> {
    return Promise.all(
      [...this.#targets.values()].map(async ({ name, client }) => {
        const began = performance.now()
        await this.#write(client, `${name}/1`)
        return performance.now() - began
      }),
    )
  }

  /** Writes one object through this node, without a second try. */
  async writeThrough({ name }: { name: string }): Promise<void> {
    await this.#write(this.#targets.get(name)!.client, `${name}/1`)
  }

  /** Writes an object of each size through each node in use, and reads it through all of them, without a second try. */
  async exchangeObjects(): Promise<void> {
    for (const writer of this.#targets.values()) {
      for (const key of this.#sizes.map((_, i) => `${writer.name}/exchanged/${i}`)) {
        await this.#write(writer.client, key)
        for (const reader of this.#targets.values()) await this.#read(reader.client, key)
      }
    }
  }

  /** Resolves when the requests that are under way now have succeeded or failed. */
  async answered(): Promise<void> {
    await Promise.all(this.#unanswered)
  }

  async stop(): Promise<void> {
    this.#stopped = true
    await Promise.all(this.#clients)
  }

  /** Reads everything that was acknowledged, through every node in use. */
  async stopAndCheck(): Promise<void> {
    await this.stop()
    for (const { client } of this.#targets.values()) {
      const keys = await listed(client, this.#bucket)
      for (const key of this.#acknowledged) assert.ok(keys.has(key), `${key} is listed`)
    }
    const targets = [...this.#targets.values()]
    const unread = this.#acknowledged.entries()
    const readSome = async (): Promise<void> => {
      for (const [i, key] of unread) await this.#read(targets[i % targets.length]!.client, key)
    }
    await Promise.all(Array.from({ length: Math.max(1, this.#clients.length) }, readSome))
  }

  async #run(index: number): Promise<void> {
    for (let i = 0; !this.#stopped; i++) {
      const key = `${index}/${String(i).padStart(6, '0')}`
      await this.#request('PUT', (client) => this.#write(client, key))
      const older = this.#acknowledged[(i * 7919) % Math.max(1, this.#acknowledged.length)]
      if (older !== undefined) await this.#request('GET', (client) => this.#read(client, older))
      if (i % 10 === 0)
        await this.#request('LIST', (client) =>
          client.send(new ListObjectsV2Command({ Bucket: this.#bucket, Prefix: `${index}/`, MaxKeys: 50 })),
        )
      await sleep(this.#pauseMs)
    }
  }

  async #request(what: string, work: (client: S3Client) => Promise<unknown>): Promise<void> {
    const began = performance.now()
    const tries = (async () => {
      while (await this.#isRefused(what, work, began)) await sleep(AGAIN_MS)
    })()
    this.#unanswered.add(tries)
    await tries
    this.#unanswered.delete(tries)
  }

  async #isRefused(what: string, work: (client: S3Client) => Promise<unknown>, began: number): Promise<boolean> {
    const { name, client } = this.#any()
    this.#running.set(name, (this.#running.get(name) ?? 0) + 1)
    const sentMs = performance.now()
    try {
      await work(client)
    } catch (error) {
      const ms = Math.round(performance.now() - began)
      if (this.#killed.has(name)) return false
      if (ms < PATIENCE_MS && REFUSED.has((error as Error).name)) {
        this.refused++
        return true
      }
      this.failures.push({
        beganMs: began,
        text: `${what} through ${name} failed ${Math.round(performance.now() - sentMs)} ms after it was sent, ${ms} ms after the first try: ${String(error)}`,
      })
    } finally {
      if (!this.#killed.has(name)) this.slowestMs = Math.max(this.slowestMs, performance.now() - sentMs)
      this.#running.set(name, this.#running.get(name)! - 1)
    }
    return false
  }

  async #write(client: S3Client, key: string): Promise<void> {
    await client.send(new PutObjectCommand({ Bucket: this.#bucket, Key: key, Body: this.#bodyOf(key) }))
    this.#acknowledged.push(key)
  }

  async #read(client: S3Client, key: string): Promise<void> {
    const { Body } = await client.send(new GetObjectCommand({ Bucket: this.#bucket, Key: key }))
    assert.equal(await Body?.transformToString(), this.#bodyOf(key), `${key} reads back`)
  }

  #bodyOf(key: string): string {
    return key.repeat(Math.ceil(this.#sizes[Number(key.at(-1)) % this.#sizes.length]! / key.length))
  }

  #any(): Target {
    const targets = [...this.#targets.values()]
    return targets[Math.floor(Math.random() * targets.length)]!
  }
}

async function listed(client: S3Client, bucket: string): Promise<Set<string>> {
  const keys = new Set<string>()
  for (let token: string | undefined; ;) {
    const page = await client.send(new ListObjectsV2Command({ Bucket: bucket, ContinuationToken: token }))
    for (const { Key } of page.Contents ?? []) keys.add(Key!)
    token = page.NextContinuationToken
    if (token === undefined) return keys
  }
}
