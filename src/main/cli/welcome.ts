/** What a node prints for new users when it starts: the address, the keys, and commands to try. */
import { existsSync } from 'node:fs'
import { isatty } from 'node:tty'
import type { Config } from '../config/contract.ts'
import type { RunningNode } from '../node/node.ts'
import { commandLine } from '../../shared/text/command.ts'

export function welcome(
  config: Config,
  { port, consolePort, databases, runsDatabase, newRecoveryKey }: RunningNode,
): void {
  const text = welcomeText(config, port, { ...databases, runsDatabase, consolePort, newRecoveryKey })
  // If standard output is not a terminal, it carries the JSON log. The welcome text then goes to standard error.
  const stream = isatty(1) ? process.stdout : process.stderr
  stream.write(text)
}

export function welcomeText(
  config: Config,
  port: number,
  shown: Pick<RunningNode['databases'], 'firstApp'> & {
    runsDatabase: boolean
    consolePort?: number | null
    newRecoveryKey?: string | null
  },
): string {
  const endpoint = localEndpoint(config, port)
  const { firstApp, newRecoveryKey } = shown
  const lines = [
    '',
    `  S3 endpoint   ${endpoint}   region ${config.region}`,
    ...consoleLine(config, shown.consolePort),
    `  data          ${config.dataDirs.join(', ') || 'none: this node serves the drives of other nodes'}`,
  ]
  if (shown.runsDatabase) lines.push(`  metadata      ${config.stateDir}/postgres (embedded Postgres)`)
  if (firstApp !== null) lines.push(`  access key    ${firstApp.accessKey}`, `  secret key    ${secretLine(firstApp)}`)
  if (newRecoveryKey)
    lines.push(
      `  recovery key  ${newRecoveryKey}`,
      '                keep it elsewhere: if this host is lost, this key and the drives bring everything back',
    )
  return [...lines, '', ...toTry(config, endpoint, firstApp), ''].join('\n')
}

const consoleLine = ({ console, tls }: Config, port: number | null = null): string[] =>
  console === null || port === null
    ? []
    : [`  console       ${localUrl(console.host, port, tls !== null)}   sign in with the access key`]

/** The S3 address for clients on this host. */
export const localEndpoint = ({ http, tls }: Config, port: number): string => localUrl(http.host, port, tls !== null)

function localUrl(address: string, port: number, tls: boolean): string {
  const host = address === '0.0.0.0' || address === '::' ? 'localhost' : address
  return `${tls ? 'https' : 'http'}://${host.includes(':') ? `[${host}]` : host}:${port}`
}

type FirstApp = NonNullable<RunningNode['databases']['firstApp']>

/**
 * Whether to print the secret key. It is printed only once, and only if Anvil generated it. A secret that the operator
 * chose is never printed, because other people may read the log.
 */
const isShown = ({ created, file }: FirstApp): boolean => created && file !== null

function secretLine(app: FirstApp): string {
  if (app.file === null) return 'as set by ANVIL_BOOTSTRAP_SECRET_KEY'
  return isShown(app) ? `${app.secretKey}\n                printed this once; kept in ${app.file}` : `in ${app.file}`
}

/**
 * Whether Anvil runs from a source checkout. Only then may we suggest `npx anvil`: elsewhere, npx would download and
 * run an unrelated package of that name.
 */
const isCheckout = (): boolean => existsSync(new URL('../../../bin/anvil', import.meta.url))

function toTry(config: Config, endpoint: string, firstApp: FirstApp | null): string[] {
  const access = firstApp?.accessKey ?? 'ACCESS_KEY'
  const secret = firstApp !== null && isShown(firstApp) ? firstApp.secretKey : 'SECRET_KEY'
  return [
    '  To try, in another shell:',
    isCheckout()
      ? '    npx anvil mb anvil://photos && npx anvil cp README.md anvil://photos/ && npx anvil ls anvil://photos'
      : '    anvil mb anvil://photos && anvil ls',
    '  With other clients:',
    commandLine`    export AWS_ACCESS_KEY_ID=${access} AWS_SECRET_ACCESS_KEY=${secret} AWS_REGION=${config.region} ` +
      commandLine`AWS_DEFAULT_REGION=${config.region} AWS_ENDPOINT_URL=${endpoint}`,
    '    aws s3 ls',
    `    rclone lsd ":s3,provider=Other,env_auth=true,endpoint='${endpoint}',region=${config.region}:"`,
    commandLine`    curl -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' --aws-sigv4 aws:amz:${config.region}:s3 --user ` +
      commandLine`"$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" ${endpoint}/`,
    '',
  ]
}
