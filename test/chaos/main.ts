/**
 * `npm run chaos -- --seed 1 --minutes 10 [--nodes 7] [--rate 25] [--judged 3] [--plain 0.25] [--loopback]
 * [--faults kill,pause]`: a cluster of real processes under load while faults of all kinds come, drawn from the seed,
 * and the account of what its clients were told. As root each node has a network namespace of its own, which is cut and
 * made lossy; otherwise, and with `--loopback`, all run on loopback, with the faults of processes, drives and Postgres
 * alone.
 */
import { parseArgs } from 'node:util'
import { owner, restartOnHostA } from '../hosts/own-network.ts'
import { missing } from '../hosts/requirements.ts'
import { runCampaign } from './campaign.ts'
import { LEAST_NODES } from './classes.ts'
import { ChaosNetwork } from './network.ts'

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    minutes: { type: 'string', default: '5' },
    nodes: { type: 'string', default: '7' },
    rate: { type: 'string', default: '25' },
    judged: { type: 'string', default: '3' },
    plain: { type: 'string', default: '0.25' },
    faults: { type: 'string', default: '' },
    loopback: { type: 'boolean', default: false },
  },
})

const [seed, minutes, nodes, perSecond, judged, plain] = (
  ['seed', 'minutes', 'nodes', 'rate', 'judged', 'plain'] as const
).map((name) => {
  const value = Number(values[name])
  if (!Number.isFinite(value) || value < 0) throw new Error(`--${name} takes a number`)
  return value
}) as [number, number, number, number, number, number]
if (plain < 1 && nodes < LEAST_NODES) throw new Error(`storage classes need ${LEAST_NODES} nodes. Add --plain 1`)

if (owner !== null || values.loopback) await playHere()
else await playInside()

async function playHere(): Promise<void> {
  process.once('SIGTERM', () => process.exit(143)).once('SIGINT', () => process.exit(130))
  const network = owner !== null ? await ChaosNetwork.made(owner, nodes) : null
  const faults = values.faults.split(',').filter((name) => name !== '')
  const findings = await runCampaign({ seed, minutes, nodes, perSecond, judged, plain, faults, network })
  process.exit(findings === 0 ? 0 : 1)
}

async function playInside(): Promise<void> {
  const lacking = missing({ containers: false, standIns: false })
  if (lacking.length > 0) {
    console.log(`no faults of the network, which need\n${lacking.map((line) => `  - ${line}`).join('\n')}`)
    return playHere()
  }
  process.exitCode = await restartOnHostA(import.meta.filename)
}
