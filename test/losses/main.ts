/**
 * Rounds of random losses, drawn from the seed. Ends with 1 at the first that loses anything.
 *
 *   npm run losses -- --seed 1 --rounds 100            the metadata, with up to two drives
 *   npm run losses -- --seed 1 --rounds 100 --power    power cuts; needs root
 */
import { parseArgs } from 'node:util'
import { LossCampaign } from './campaign.ts'
import { PowerCuts } from './power.ts'

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    rounds: { type: 'string', default: '100' },
    power: { type: 'boolean', default: false },
  },
})
const [seed, rounds] = [Number(values.seed), Number(values.rounds)]
if (!Number.isSafeInteger(seed) || !Number.isSafeInteger(rounds))
  throw new Error('--seed and --rounds take whole numbers')
// the end of this process ends the node, too
process.once('SIGTERM', () => process.exit(143)).once('SIGINT', () => process.exit(130))

const campaign = await (values.power ? PowerCuts : LossCampaign).begun(seed)
try {
  for (let round = 1; round <= rounds; round++) console.log(`${round} ${await campaign.round()}`)
  console.log(`${rounds} rounds, nothing was lost (seed ${seed})`)
} finally {
  await campaign.end()
}
