/** The `anvil admin rebalance` command, and the rate limit for all data that moves between drives. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { formatBytes } from '../../../shared/amounts.ts'
import { windowName } from '../../../shared/rate-window.ts'
import { AdminError } from '../../../shared/admin-error.ts'
import { fillText } from '../../../shared/text/fill-range.ts'
import { rateText, removeRateWindow, setRate, setRateWindow } from '../../admin/rates.ts'
import { beginRebalancing, endRebalancing, planRebalancing } from '../../admin/rebalancing.ts'
import { rebalancingText } from '../cluster/table.ts'
import { operatorName } from '../operator.ts'
import { printLine } from '../output.ts'
import { withProgress } from '../progress.ts'
import { type GivenRate, RATE_OPTION, readRate } from './rate.ts'
import { type NodeAddress, withMetadata, withOperatedRegion } from './region-metadata.ts'

interface RebalanceOptions extends NodeAddress {
  cancel?: boolean
  wait: boolean
  rate?: GivenRate
}

const POLL_MS = 1000

export function addRebalanceCommands(admin: Command): void {
  admin
    .command('rebalance')
    .description('move data until all drives are about equally full')
    .option('--cancel', 'end it; what has moved stays where it is')
    .option('--no-wait', 'return at once; `anvil cluster status` shows how far it is')
    .option(...RATE_OPTION)
    .option('--host <url>', 'gRPC address of the node to ask (default: PUBLIC_GRPC_ADDR)')
    .option('--tls-ca <file>', "certificates to trust beside the system's")
    .action(rebalance)
}

interface Hours {
  from?: number
  to?: number
  timezone?: string
}

/** Parses a time such as `22:00` into minutes since midnight. */
export function readTime(text: string): number {
  const [, hour, minute] = /^(\d{1,2}):(\d\d)$/.exec(text)?.map(Number) ?? []
  if (hour === undefined || minute === undefined || hour > 23 || minute > 59)
    throw new AdminError(`the time is ${text}, must be like 22:00`)
  return hour * 60 + minute
}

export async function changeRate(
  text: string,
  { from, to, timezone = Intl.DateTimeFormat().resolvedOptions().timeZone }: Hours,
): Promise<void> {
  const isGeneral = from === undefined && to === undefined
  const rate = text === 'normal' && !isGeneral ? undefined : readRate(text)
  await withMetadata(async (metadata) => {
    const region = { metadata, by: operatorName() }
    if (isGeneral) await setRate(region, rate!)
    else if (from === undefined || to === undefined) throw new AdminError('give both --from and --to')
    else if (rate === undefined) await removeRateWindow(region, { from, to, timezone })
    else await setRateWindow(region, { from, to, timezone, rate })
    const { general, windows } = await metadata.dataMoves.rates()
    printLine(rateText(general))
    for (const window of windows) printLine(`from ${windowName(window)}, ${rateText(window.rate)}`)
  })
}

async function rebalance({ cancel = false, wait, rate, ...where }: RebalanceOptions): Promise<void> {
  if (cancel) {
    await withMetadata(async (metadata) => {
      const region = { metadata, by: operatorName() }
      await endRebalancing(region)
      if (rate !== undefined) await setRate(region, rate.bytes)
    })
    return printLine('no more data moves to even out the drives')
  }
  await withOperatedRegion(where, async (region) => {
    const before = await beginRebalancing(region)
    if (rate !== undefined) await setRate(region, rate.bytes)
    const now = `objects fill ${fillText(before.fill)} of each drive`
    if (before.moves.length === 0) return printLine(`nothing to move: ${now}`)
    const least = `at least ${formatBytes(before.leastBytes)} would have to move for all to be equally full`
    printLine(
      `${now}; about ${formatBytes(before.movedBytes)} move, ` +
        `and then they fill ${fillText(before.fillAfter)} (${least})`,
    )
    if (!wait) return
    const { dataMoves } = region.metadata
    let text = 'the rebalancing goes on if you stop this command'
    let movedBytes = 0
    await withProgress(
      () => text,
      async () => {
        for (let now = await dataMoves.rebalancing(); now !== null; now = await dataMoves.rebalancing()) {
          movedBytes = now.movedBytes
          text = rebalancingText({ ...now, bytesPerSecond: (now.movedBytes * 1000) / Math.max(now.elapsedMs, 1) })
          await sleep(POLL_MS)
        }
      },
    )
    printLine(
      `${formatBytes(movedBytes)} have moved; objects fill ${fillText((await planRebalancing(region)).fill)} of each drive`,
    )
  })
}
