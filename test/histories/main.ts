/**
 * `npm run histories -- --seed 1 --minutes 20`: clients send random mixes of every operation that changes an object,
 * and each history must be one that a small model of S3 allows (model.ts). The seed chooses the operations; how they
 * meet depends on the machine's timing.
 */
import { parseArgs } from 'node:util'
import { runHistories } from './campaign.ts'

const { values } = parseArgs({
  options: { seed: { type: 'string', default: '1' }, minutes: { type: 'string', default: '1' } },
})
const [seed, minutes] = [Number(values.seed), Number(values.minutes)]
if (!Number.isInteger(seed) || !(minutes > 0)) throw new Error('--seed and --minutes take numbers')
// The nodes must not outlive an interrupted run.
process.once('SIGTERM', () => process.exit(143)).once('SIGINT', () => process.exit(130))

const { findings, rounds, counts, notes } = await runHistories(seed, minutes * 60)
for (const finding of findings) console.log(`✖ ${finding}\n`)
for (const [outcome, count] of counts) console.log(`  ${count} × ${outcome}`)
for (const note of notes) console.log(note)
console.log(`seed ${seed}, ${minutes} minutes: ${rounds} histories were right, ${findings.length} findings`)
process.exit(findings.length === 0 ? 0 : 1)
