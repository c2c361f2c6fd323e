/** `anvil cluster may-stop`, which says whether a host may be stopped now. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { AdminError } from '../../../shared/admin-error.ts'
import type { MayStopResponse__Output } from '../../grpc/generated/anvil/v1/MayStopResponse.ts'
import { durationOption } from '../admin/age.ts'
import { EXIT_FAILURE, ExitError } from '../failure.ts'
import { askNode } from '../node-status.ts'
import { printJson, printLine, printNotice } from '../output.ts'
import { connect, ownNode, type ConnectOptions } from './connect.ts'

interface MayStopOptions extends ConnectOptions {
  /** In milliseconds, or true to wait without a limit. */
  wait?: number | true
  json?: boolean
}

/** The node waits for its database twice, at worst. */
const TIMEOUT_MS = 20_000
const POLL_MS = 1000

export function addMayStopCommand(cluster: Command): void {
  cluster
    .command('may-stop [node]')
    .description(
      'say whether a host may be stopped now (default: this one): exit code 0 if requests go on without it, else 1',
    )
    .addOption(durationOption('--wait [time]', 'wait until it may, at most so long, such as 10m'))
    .option('--json', 'print JSON')
    .option('--host <url>', 'gRPC address of the node to ask (default: PUBLIC_GRPC_ADDR)')
    .option('--tls-ca <file>', "certificates to trust beside the system's")
    .action(mayStop)
}

export const stopText = ({ name, mayStop: may, reasons }: MayStopResponse__Output): string =>
  `${name} ${may ? 'may be stopped' : 'must not be stopped now'}: ${reasons.join('; ')}`

async function mayStop(name: string | undefined, { wait, json = false, ...where }: MayStopOptions): Promise<void> {
  const endMs = performance.now() + (wait === true ? Infinity : (wait ?? 0))
  const hasTime = (): boolean => performance.now() + POLL_MS < endMs
  let said = ''
  for (; ; await sleep(POLL_MS)) {
    let why: string
    try {
      const answer = await ask(name ?? '', where)
      if (answer.mayStop || !hasTime()) return finish(answer, json)
      why = stopText(answer)
    } catch (error) {
      // The node that is asked may be starting. A wrong name stays wrong.
      if (!(error instanceof AdminError) || !hasTime() || /there is no node|several nodes/.test(error.message))
        throw error
      why = error.message
    }
    if (why !== said) printNotice(`anvil: ${(said = why)}; waiting`)
  }
}

function finish(answer: MayStopResponse__Output, json: boolean): void {
  if (json) printJson(answer)
  else printLine(stopText(answer))
  if (!answer.mayStop) throw new ExitError(EXIT_FAILURE)
}

async function ask(name: string, where: ConnectOptions): Promise<MayStopResponse__Output> {
  const node = where.host === undefined ? ownNode() : null
  const path = `/may-stop?node=${encodeURIComponent(name)}`
  if (node !== null) return (await askNode(node.stateDir, 'GET', path, TIMEOUT_MS)) as MayStopResponse__Output
  const client = await connect(where)
  try {
    return await client.mayStop(name, TIMEOUT_MS)
  } finally {
    client.close()
  }
}
