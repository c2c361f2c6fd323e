/**
 * Builds the list of loads (kinds of requests) for `anvil bench` and `anvil tune` from their options, and measures one
 * load after the other.
 */
import { availableParallelism } from 'node:os'
import { GIB, KIB, MIB } from '../../../shared/limits.ts'
import * as form from '../../config/values.ts'
import { EXIT_WRONG_USE, FileCommandError } from '../files/outcome.ts'
import type { LoadOptions } from './commands.ts'
import { LoadGenerator } from './load-generator.ts'
import { addedFailures, loadName, objectsToRead, type Load, type LoadResult } from './load.ts'
import { runLoad, writeObjects, type Workload } from './workload.ts'

export interface Plan {
  loads: Load[]
  warmUpMs: number
  measureMs: number
  generator: LoadGenerator
}

/** The largest object size. It is limited because each thread that sends requests keeps one whole body in memory. */
const MAX_SIZE_BYTES = GIB
/** The size of the objects for HEAD and LIST, which read no bodies. */
const SMALL_BYTES = 4 * KIB

/**
 * Builds the list of loads from the command-line options.
 * @param scale multiplies the default number of connections
 * @throws FileCommandError if a size is invalid
 */
export function planOf(options: LoadOptions, scale = 1): Plan {
  const { operations = ['PUT', 'GET'], unsigned = false } = options
  const loadsOf = (names: readonly Load['operation'][], sizeBytes: number): Load[] =>
    names
      .filter((name) => operations.some((one) => one === name))
      .map((operation) => ({
        operation,
        sizeBytes,
        connections: options.connections ?? scale * usualConnections(operation, sizeBytes),
        signedPayload: operation === 'PUT' && !unsigned,
      }))
  const sizes = new Set(options.sizes.split(',').map(sizeOf))
  return {
    loads: [...[...sizes].flatMap((size) => loadsOf(['PUT', 'GET'], size)), ...loadsOf(['HEAD', 'LIST'], SMALL_BYTES)],
    warmUpMs: options.warmUp * 1000,
    measureMs: options.seconds * 1000,
    generator: new LoadGenerator(options.loadThreads ?? Math.ceil(availableParallelism() / 4)),
  }
}

function usualConnections(operation: Load['operation'], sizeBytes: number): number {
  if (operation === 'LIST' || sizeBytes > 8 * MIB) return 4
  return sizeBytes <= 64 * KIB ? 64 : 16
}

function sizeOf(text: string): number {
  const size = form.bytes(text.trim(), 0)
  if ('value' in size && size.value <= MAX_SIZE_BYTES) return size.value
  throw new FileCommandError(`--sizes has "${text}", but needs sizes such as 4KiB or 64MiB, up to 1GiB`, EXIT_WRONG_USE)
}

/** Measures the loads of a plan in one bucket. */
export class PlanRun {
  /** The current step, as text for the progress line. */
  doing = ''
  readonly #plan: Plan
  readonly #workload: Workload
  /** The object sizes for which this run has already written the objects that reads need. */
  readonly #writtenSizes = new Set<number>()

  constructor(plan: Plan, place: Omit<Workload, 'generator'>) {
    this.#plan = plan
    this.#workload = { ...place, generator: plan.generator }
  }

  /** Warms up, then measures one load. Failures during the warm-up are counted in the result too. */
  async measure(load: Load): Promise<LoadResult> {
    const { warmUpMs, measureMs } = this.#plan
    if (load.operation !== 'PUT' && !this.#writtenSizes.has(load.sizeBytes)) {
      this.doing = `${loadName(load)}: writing objects to read`
      await writeObjects(this.#workload, load.sizeBytes, objectsToRead(load))
      this.#writtenSizes.add(load.sizeBytes)
    }
    this.doing = `${loadName(load)}: warming up`
    const warmUp = warmUpMs === 0 ? [] : [await runLoad(this.#workload, load, { durationMs: warmUpMs })]
    this.doing = `${loadName(load)}: measuring`
    const result = await runLoad(this.#workload, load, { durationMs: measureMs })
    return { ...result, failures: addedFailures([...warmUp, result]) }
  }
}

/**
 * Whether the benchmark client was the bottleneck: one of its threads was over 90 % busy. The server may then be faster
 * than the result says.
 */
export const isLimitedByLoad = ({ loadCpuSeconds, elapsedMs }: LoadResult): boolean =>
  loadCpuSeconds > 0.9 * (elapsedMs / 1000)
