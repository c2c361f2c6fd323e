/**
 * Power cuts: all of a node lies on a file system of its own, which is shut down in the middle of the load. Whatever
 * was not flushed is gone then, as on a disk whose power fails. Needs root and xfs_io.
 */
import assert from 'node:assert/strict'
import { chmodSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Random } from '../chaos/random.ts'
import { outcomeOf, run } from '../hosts/commands.ts'
import { NodeProcess } from '../support/node-process.ts'
import { until } from '../support/until.ts'
import { Clients } from './clients.ts'

const DRIVES = 6
const DISK_BYTES = 16 * 1024 ** 3

export class PowerCuts {
  readonly #node: NodeProcess
  readonly #random: Random
  readonly #clients: Clients
  readonly #image: string

  private constructor(node: NodeProcess, seed: number) {
    this.#node = node
    this.#random = new Random(seed)
    this.#clients = new Clients(node, seed)
    this.#image = join(tmpdir(), `${basename(node.dir)}.ext4`)
  }

  static async begun(seed: number): Promise<PowerCuts> {
    const node = await NodeProcess.create({
      drives: DRIVES,
      env: { ANVIL_METADATA_COPIES: 'auto', ANVIL_ORPHAN_AGE_SECS: '5' },
    })
    const cuts = new PowerCuts(node, seed)
    try {
      await run('truncate', ['--size', String(DISK_BYTES), cuts.#image])
      await run('mkfs.ext4', ['-q', '-E', 'lazy_itable_init=1,lazy_journal_init=1', cuts.#image])
      await cuts.#mount()
      await node.start()
    } catch (error) {
      await cuts.end()
      throw error
    }
    return cuts
  }

  async end(): Promise<void> {
    this.#node.killEverything()
    await this.#unmount()
    rmSync(this.#image, { force: true })
    await this.#node.dispose()
  }

  /** @returns what happened @throws Error when something is lost */
  async round(): Promise<string> {
    const node = this.#node
    const answered = await this.#clients.work(async () => {
      const enough = this.#clients.answered + this.#random.between(10, 300)
      await until('requests are answered', () => this.#clients.answered >= enough, {
        everyMs: 1,
        timeoutMs: 120_000,
        detail: () => node.logTail(),
      })
      await sleep(this.#random.between(0, 30))
      // Without -f, the journal is not flushed either.
      await run('xfs_io', ['-x', '-c', 'shutdown', this.#disk])
      node.killEverything()
      await node.exit
    })
    await this.#unmount()
    await this.#mount()
    const { readyMs } = await node.start()
    assert.equal(await this.#clients.check(), 0, 'objects cannot be read although all drives are there')
    return `${answered} answered; ready again after ${Math.round(readyMs)} ms`
  }

  get #disk(): string {
    return join(this.#node.dir, 'disk')
  }

  get #folders(): string[] {
    return [this.#node.stateDir, ...this.#node.drives]
  }

  async #mount(): Promise<void> {
    mkdirSync(this.#disk, { recursive: true })
    await run('mount', ['-o', 'loop', this.#image, this.#disk])
    chmodSync(this.#disk, 0o755)
    for (const folder of this.#folders) {
      const there = join(this.#disk, basename(folder))
      for (const made of [there, folder]) mkdirSync(made, { recursive: true })
      await run('mount', ['--bind', there, folder])
    }
  }

  /**
   * Processes that were killed may hold it for a moment. A file system that was shut down may refuse every call, so the
   * kernel is asked what is mounted.
   */
  async #unmount(): Promise<void> {
    const isMounted = (folder: string): boolean => readFileSync('/proc/mounts', 'utf8').includes(` ${folder} `)
    for (const folder of [...this.#folders, this.#disk]) {
      await until(
        `${folder} is unmounted`,
        async () => !isMounted(folder) || (await outcomeOf('umount', [folder])).code === 0,
      )
    }
    // Another process may still use the file system in a mount namespace of its own. Until it ends, a new mount would
    // show the same file system, which is shut down.
    await until('the file system has ended', async () => (await run('losetup', ['--associated', this.#image])) === '', {
      timeoutMs: 120_000,
      everyMs: 50,
    })
  }
}
