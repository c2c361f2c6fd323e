/**
 * `npm run test:minio -- [--seed 1] [--policies 500] [python boto3 javascript java go mc policies]`: makes the same
 * calls to a real MinIO and to Anvil, and prints each difference that differences.ts does not list.
 */
import { parseArgs } from 'node:util'
import { DIFFERENCES, unexplained } from './differences.ts'
import { compareMc } from './mc.ts'
import { type Pair, startPair } from './pair.ts'
import { comparePolicies } from './policies.ts'
import { buildGoProgram, compareSdk } from './sdks.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { seed: { type: 'string', default: '1' }, policies: { type: 'string', default: '500' } },
})
const [seed, count] = [Number(values.seed), Number(values.policies)]
if (!Number.isInteger(seed) || !(count >= 1)) throw new Error('--seed and --policies take a number')

const PARTS: Record<string, (pair: Pair) => Promise<string[]>> = {
  python: (pair) => compareSdk(pair, 'python'),
  boto3: (pair) => compareSdk(pair, 'boto3'),
  javascript: (pair) => compareSdk(pair, 'javascript'),
  java: (pair) => compareSdk(pair, 'java'),
  go: (pair) => buildGoProgram().then(() => compareSdk(pair, 'go')),
  mc: compareMc,
  async policies(pair) {
    const { differences, compared, allowed } = await comparePolicies(pair, seed, count)
    console.log(`seed ${seed}: ${compared} requests were compared, and both servers allow ${allowed}`)
    return differences
  },
}
const parts = positionals.length > 0 ? positionals : Object.keys(PARTS)
if (!parts.every((part) => part in PARTS)) throw new Error(`the parts are ${Object.keys(PARTS).join(', ')}`)

await using pair = await startPair()
const found: string[] = []
for (const part of parts) {
  const differences = await PARTS[part]!(pair)
  const others = unexplained(differences)
  found.push(...differences)
  for (const line of others) console.log(`✖ ${line}`)
  console.log(`${part}: ${differences.length - others.length} known differences, ${others.length} others`)
}
// Whether a difference of policies shows depends on the seed. All others show in every run.
const isMissing = (seenAs: RegExp): boolean =>
  !seenAs.source.includes('policy, ') && !found.some((line) => seenAs.test(line))
const unseen = DIFFERENCES.filter(({ seenAs }) => seenAs !== undefined && isMissing(seenAs))
const outdated = positionals.length > 0 ? [] : unseen
for (const { topic } of outdated) console.log(`✖ listed, but not seen: ${topic}`)
process.exitCode = unexplained(found).length + outdated.length === 0 ? 0 : 1
