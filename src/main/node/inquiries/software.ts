/** The versions of Anvil and of what it runs on, for a bug report. Commands load this file too. */
import { availableParallelism, release, totalmem } from 'node:os'
import { FULL_VERSION } from '../version.ts'

export const software = (): object => ({
  anvil: FULL_VERSION,
  node: process.version,
  kernel: release(),
  architecture: process.arch,
  processors: availableParallelism(),
  memoryBytes: totalmem(),
})
